#!/bin/bash
# Runs a visitor's command, so that an accident cannot change the host. It needs its own mount namespace.
set -eu
bundles=${0%/*}/../../node_modules/.cache

# In a real project, Terraform would find no resources in the emulator, and overwrite the state.
mounts=$(findmnt --raw --noheadings --output TARGET)
targets=()
while read -r escaped; do
  printf -v target %b "$escaped"
  if [[ $target -ef $TMPDIR || $target -ef $bundles || $target = /dev/pts ]]; then continue; fi
  targets+=("$target")
  # This fails for mounts that others hide, such as those below the host's /sys, so only the result is checked.
  mount -o remount,bind,ro "$target" 2>/dev/null || true
done <<<"$mounts"

for target in "${targets[@]}"; do
  if [[ -w $target && (-d $target || -f $target) ]]; then
    echo "error: cannot make $target read-only" >&2
    exit 1
  fi
done

# Devices stay writable on a read-only mount, and a disk of the host may have the same name as a data volume.
for disk in /dev/*; do
  if [ -b "$disk" ]; then mount --bind /dev/null "$disk"; fi
done

# The machines share the host's clock and kernel.
exec setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio "$@"
