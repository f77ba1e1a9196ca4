#!/bin/bash
# Runs a visitor's command, so that an accident cannot change the host. It needs its own mount namespace.
set -eu
bundles=${0%/*}/../../node_modules/.cache

# In a real project, Terraform would find no resources in the emulator, and overwrite the state.
mounts=$(findmnt --raw --noheadings --output TARGET)
while read -r escaped; do
  printf -v target %b "$escaped"
  if [[ $target -ef $TMPDIR || $target -ef $bundles || $target = /dev/pts ]]; then continue; fi
  # The lab's own /media, /run and /sys hide some mounts.
  if mountpoint -q "$target"; then mount -o remount,bind,ro "$target"; fi
done <<<"$mounts"

# Devices stay writable on a read-only mount, and a disk of the host may have the same name as a data volume.
for disk in /dev/*; do
  if [ -b "$disk" ]; then mount --bind /dev/null "$disk"; fi
done

# The machines share the host's clock and kernel.
exec setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio "$@"
