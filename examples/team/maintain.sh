#!/bin/sh
# Runs `cdktf-etcd maintain` with the team's keys, shares renewed ones, and reports the exit code to $PING_URL.
name=${1:?usage: team/maintain.sh NAME [OPTION...]}
shift
PATH="$PWD/node_modules/.bin:$PWD/bin:$PATH"
# macOS does not have timeout.
limited() { if command -v timeout >/dev/null; then timeout 1h "$@"; else "$@"; fi; }

# No failure stops the later steps: certificates must be renewed while Git is down, and shared if another task fails.
status=0
git pull -q --no-rebase --ff-only || status=1
# If the last run could not push its renewal, `load` refuses.
team/pki.sh load "$name" || team/pki.sh share "$name" || status=1
limited cdktf-etcd maintain "$@" || status=$?
team/pki.sh share "$name" || status=1
curl -fsS --max-time 10 --retry 5 -o /dev/null "${PING_URL:?}/$status"
exit "$status"
