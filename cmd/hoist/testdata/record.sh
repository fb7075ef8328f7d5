#!/usr/bin/env bash
# Records what a release keeps on disk, which every later release must open: record.sh COMMIT SOURCE. SOURCE is a checkout of the release,
# and the files go into the folder COMMIT beside this script. "make release" runs it.
#
# The files of a release are never recorded again, unless a new kind of file joins them.
set -eu
release=$(cd "$2" && pwd) here=$(cd "$(dirname "$0")" && pwd)/$1 work=$(mktemp -d)
mkdir -p "$here"
trap 'kill $(jobs -p) 2>/dev/null || true; wait || true; rm -rf "$work" "$release/sample"' EXIT
rm -f "$here"/*.tgz "$here"/*.backup "$here"/*.flags "$here"/*.jsonl
cd "$release"
export CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false -tags=disable_pgv'
go build -o "$work/hoist" ./cmd/hoist
hoist() { "$work/hoist" "$@"; }
export HOIST_ADDR=127.0.0.1:27700

for store in bolt wal; do
	"$work/hoist" server --http $HOIST_ADDR --peer 127.0.0.1:27701 --gossip 127.0.0.1:27702 --node-name one --bootstrap-expect 1 --data-dir "$work/$store" \
		--log-store $store --disk-ballast 0 --insecure-no-auth 2>"$work/log" &
	server=$!
	hoist health --current --wait --timeout 30s
	hoist apply -f examples/shop -e dev
	hoist tenant create acme --name "Acme Inc."
	hoist env create qa
	hoist token create --kind srv -e dev --name shop --owner ann
	hoist flag create banner --enabled --default off
	hoist flag schedule create banner --percentage 25 --cron "0 9 * * 1-5" --timezone America/New_York
	hoist flag create canary --enabled --default off
	printf '%s\n' 'name: canary' 'flag: canary' 'target: {variant: on}' 'analysis: none' 'steps: [{setWeight: 10}, {hold: {}}]' >"$work/plan.yaml"
	hoist rollout start -f "$work/plan.yaml" -e dev
	hoist promotion create --from dev --to staging --validate
	hoist cluster snapshot
	hoist flag create stopped --enabled
	hoist flag kill stopped --reason "errors" # behind the snapshot, in the log
	hoist env freeze -e qa --reason "release day"
	if [ $store = wal ]; then
		token=$(hoist token create --kind edg -e dev --name edge --owner ann)
		HOIST_TOKEN=$token "$work/hoist" edge --upstream $HOIST_ADDR --env dev --http 127.0.0.1:27710 --data-dir "$work/edge" 2>>"$work/log" &
		edge=$!
		hoist health --current --wait --timeout 30s --addr 127.0.0.1:27710
		mkdir sample
		cat >sample/main.go <<-'GO'
			package main

			import (
				"context"
				"os"

				"github.com/hoistflags/hoist/transport/client"
			)

			func main() {
				flags, err := client.Open(context.Background(), client.Config{Addr: os.Getenv("HOIST_ADDR"), Environment: "dev", CacheFile: os.Args[1]})
				if err != nil {
					panic(err)
				}
				if err := flags.Close(); err != nil {
					panic(err)
				}
			}
		GO
		go run ./sample "$here/sdk.flags"
		kill $edge
		wait $edge
		tar -C "$work" -czf "$here/edge.tgz" edge
	fi
	hoist cluster backup "$here/$store.backup"
	hoist audit export --tenant '*' >"$here/audit.jsonl"
	kill $server
	wait $server
	tar -C "$work" --sparse -czf "$here/$store.tgz" $store
done
ls -l "$here"
