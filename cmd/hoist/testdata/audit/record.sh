#!/usr/bin/env bash
# Records a data directory whose audit events have neither titles nor changed settings. The argument is the binary of release 536ac1d, which
# has state version 11.
set -eu
hoist=$1 here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait || true; rm -rf "$work"' EXIT
export HOIST_ADDR=127.0.0.1:27740 HOIST_ENV=production
start() {
	"$hoist" server --http $HOIST_ADDR --peer 127.0.0.1:27741 --gossip 127.0.0.1:27742 --node-name one --bootstrap-expect 1 \
		--data-dir "$work/data" --log-store wal --disk-ballast 0 "$@" 2>>"$work/log" &
	server=$!
	"$hoist" health --current --wait --timeout 60s
}
stop() {
	kill $server
	wait $server
}
as() { HOIST_TOKEN=$1 "$hoist" "${@:2}"; }

start --insecure-no-auth
admin=$("$hoist" token create --role admin --owner admin --everywhere)
dana=$("$hoist" token create --role editor --owner dana)
rita=$("$hoist" token create --role approver --owner rita)
stop
start
as "$admin" env policy --protected=false --comment migration
for key in checkout legacy sale search filler; do as "$dana" flag create $key --default off --enabled; done
as "$dana" segment set beta --include ann
as "$admin" env policy --protected --rollouts approval
as "$dana" flag set legacy --default on --change "Before the upgrade" --comment "ticket of Before the upgrade"
id=$(as "$rita" change list -o name)
as "$rita" change approve "$id"
as "$rita" change apply "$id"
stop
tar -C "$work" --sparse -czf "$here/data.tgz" data
