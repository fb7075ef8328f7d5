#!/usr/bin/env bash
# Records a data directory with planned steps, some of them overtaken, and what 1,000 users get from it. The argument is the binary of
# release 536ac1d, which has state version 11.
set -eu
hoist=$1 here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait || true; rm -rf "$work"' EXIT
export HOIST_ADDR=127.0.0.1:27730 HOIST_ENV=dev
"$hoist" server --http $HOIST_ADDR --peer 127.0.0.1:27731 --gossip 127.0.0.1:27732 --node-name one --bootstrap-expect 1 \
	--data-dir "$work/data" --log-store bolt --disk-ballast 0 --insecure-no-auth 2>"$work/log" &
server=$!
"$hoist" health --current --wait --timeout 60s
"$hoist" apply - <<'YAML'
flags:
  - {key: raised, type: boolean, enabled: true, default: {split: {"on": 30%, "off": 70%}}}
  - {key: overtaken, type: boolean, enabled: true, default: {split: {"on": 30%, "off": 70%}}}
  - {key: lowered, type: boolean, enabled: true, default: {split: {"on": 30%, "off": 70%}}}
  - {key: requested, type: boolean, enabled: true, default: {split: {"on": 30%, "off": 70%}}}
YAML
at=2035-01-01T00:00:00Z
"$hoist" flag schedule create raised --percentage 50 --at $at
"$hoist" flag schedule create overtaken --percentage 50 --at $at
"$hoist" cluster snapshot # the other writes are replayed from the log
"$hoist" flag schedule create lowered --percentage 20 --at $at
"$hoist" flag set requested --split on=50% --start-at $at
"$hoist" flag set overtaken --split on=80%
"$hoist" flag set lowered --split on=5%
python3 - >"$here/served.txt" <<'PYTHON'
import http.client, json, os
server = http.client.HTTPConnection(os.environ["HOIST_ADDR"])
for flag in "raised", "overtaken", "lowered", "requested":
    for user in range(1000):
        request = {"environment": "dev", "key": flag, "context": {"targetingKey": f"user-{user}"}}
        server.request("POST", "/hoist.v1.EvaluationService/Evaluate", json.dumps(request), {"Content-Type": "application/json"})
        print(int(json.load(server.getresponse())["evaluation"]["value"]), end="")
    print()
PYTHON
for flag in raised overtaken lowered requested; do
	for user in $(seq 20); do "$hoist" eval $flag --user "user-$user" --at 2035-01-02T00:00:00Z -o json | grep -c '"value": *true' || true; done
done 2>/dev/null | tr -d '\n' >"$here/forecast.txt"
kill $server
wait $server
tar -C "$work" --sparse -czf "$here/data.tgz" data
