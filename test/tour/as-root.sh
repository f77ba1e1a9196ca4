#!/bin/bash
# Starts main.ts. start.js runs this as root, with an empty environment, in a new mount namespace.
set -eu
clone=$1 cache=$2 launcher=$3 npm=$4
shift 4
umask 022

# Only the settings for downloads and for the terminal are kept. They are not arguments, because sudo logs those, and
# the URL of a proxy may contain a password.
kept='(https?|no)_proxy|(HTTPS?|NO)_PROXY|SSL_CERT_(FILE|DIR)|NODE_EXTRA_CA_CERTS|(CURL|REQUESTS)_CA_BUNDLE'
kept+='|PIP_(CERT|INDEX_URL)|CDKTF_ETCD_TEST_PROVIDER_MIRROR|TERM'
while IFS= read -rd '' variable; do
  if [[ $variable =~ ^($kept)= ]]; then export "${variable?}"; fi
done <"/proc/$launcher/environ"

export TMPDIR=$cache/tmp HOME=$cache/tmp/home CDKTF_ETCD_CACHE_DIR=$cache/downloads CDKTF_ETCD_TEST_ETCD=$cache/tmp/bin
export LANG=C.UTF-8 PIP_NO_CACHE_DIR=1 npm_config_update_notifier=false
mkdir -p "$TMPDIR"
# The image has setuid programs, which get no security updates.
install -d -m 0700 "$CDKTF_ETCD_CACHE_DIR"

# All other files are in memory, so the kernel removes them with the namespace, even after a kill.
mount -t tmpfs -o mode=1777 tmpfs "$TMPDIR"
mount --rbind -o ro "$clone" "$clone"
mount -t tmpfs -o mode=0755 tmpfs "$clone/node_modules/.cache"

mkdir "$HOME" "$TMPDIR/bin"
ln -s "$clone"/{bin/cdktf-etcd,node_modules/.bin/cdktf,test/tour/on} "$TMPDIR/bin"
while [ $# -gt 0 ]; do
  ln -s "$2" "$TMPDIR/bin/$1"
  shift 2
done
PATH=$TMPDIR/bin:$PATH

# The emulator and other helpers inherit standard error, so it goes to the log. Descriptor 3 is for our own errors.
cd "$clone"
: >"$cache/lab.log"
exec node bin/run.js test/tour/main.ts "$launcher" "$npm" 3>&2 2>>"$cache/lab.log"
