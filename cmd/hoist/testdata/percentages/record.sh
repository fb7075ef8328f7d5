#!/usr/bin/env bash
# Records a data directory with running schedules and a running rollout, and what 1,000 users get from it. The argument is the binary of
# release d59ac1b, which has state version 10.
set -eu
hoist=$1 here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait || true; rm -rf "$work"' EXIT
export HOIST_ADDR=127.0.0.1:27720 HOIST_ENV=dev
"$hoist" server --http $HOIST_ADDR --peer 127.0.0.1:27721 --gossip 127.0.0.1:27722 --node-name one --bootstrap-expect 1 \
	--data-dir "$work/data" --log-store bolt --disk-ballast 0 --insecure-no-auth 2>"$work/log" &
server=$!
"$hoist" health --current --wait --timeout 60s
"$hoist" apply - <<'YAML'
flags:
  - {key: scheduled, type: boolean, enabled: true, default: {split: {"on": 20%, "off": 80%}}}
  - {key: rolling, type: boolean, enabled: true, default: {split: {"on": 20%, "off": 80%}}}
  - {key: levels, type: boolean, enabled: true, default: "off"}
schedules:
  - {flag: levels, variant: "on", base: "off", levels: [{at: "2020-01-01T00:00:00Z", weight: 30000}]}
YAML
"$hoist" cluster snapshot # the other writes are replayed from the log
"$hoist" flag schedule create scheduled --percentage 40 --at +5s
"$hoist" rollout start -f - <<'YAML'
{name: rolling, flag: rolling, target: {variant: "on"}, analysis: none, steps: [{setWeight: 30}, {hold: {}}]}
YAML
until "$hoist" flag schedule list scheduled | grep -q active; do sleep 1; done
python3 - >"$here/served.txt" <<'PYTHON'
import http.client, json, os
server = http.client.HTTPConnection(os.environ["HOIST_ADDR"])
for flag in "scheduled", "rolling", "levels":
    for user in range(1000):
        request = {"environment": "dev", "key": flag, "context": {"targetingKey": f"user-{user}"}}
        server.request("POST", "/hoist.v1.EvaluationService/Evaluate", json.dumps(request), {"Content-Type": "application/json"})
        print(int(json.load(server.getresponse())["evaluation"]["value"]), end="")
    print()
PYTHON
kill $server
wait $server
tar -C "$work" --sparse -czf "$here/data.tgz" data
