#!/usr/bin/env bash
# Installs what "make dist PLATFORMS=linux/amd64" made, runs the initial setup, and removes it: tools/package/try.sh. Needs root
# and dpkg. It leaves nothing behind, and touches nothing where hoist is installed already.
set -eu
cd "$(dirname "$0")/../.."
deb=$(ls dist/*_linux_amd64.deb) rpm=$(ls dist/*_linux_amd64.rpm) image=$(ls dist/*_linux_amd64.image.tar)
work=$(mktemp -d)
server='' edge=''

fail() { echo "FAIL: $*"; exit 1; }

if dpkg -s hoist >/dev/null 2>&1 || [ -e /etc/hoist ] || [ -e /var/lib/hoist ] || [ -e /var/lib/hoist-edge ] || [ -e /usr/bin/hoist ]; then
	fail "hoist is installed on this machine; try the package on one without"
fi

tidy() {
	for process in $edge $server; do
		kill "$process" 2>/dev/null || true
		wait "$process" || true
	done
	! dpkg -s hoist >/dev/null 2>&1 || (apt purge hoist) || true
	rm -rf "$work" /var/lib/hoist
	userdel hoist 2>/dev/null || true
}
trap tidy EXIT

apt() { # waits while others install something
	DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=120 -q -y --no-install-recommends "$@" >"$work/apt.log" 2>&1 ||
		{ cat "$work/apt.log"; fail "apt-get $*"; }
}

echo "-- checksums"
(cd dist && sha256sum --check --quiet SHA256SUMS)

echo "-- install the deb"
apt install "./$deb"
grep -q 'systemctl enable --now hoist' "$work/apt.log" || fail "the installation does not say what to do next"
man -w hoist-server >/dev/null 2>&1 || [ -e /usr/share/man/man1/hoist-server.1.gz ] || [ -e /etc/dpkg/dpkg.cfg.d/docker ] || fail "there is no man page"
hoist config check --config /etc/hoist/hoist.yaml >/dev/null

unit=/usr/lib/systemd/system/hoist.service edge_unit=/usr/lib/systemd/system/hoist-edge.service
if command -v systemd-analyze >/dev/null; then
	echo "-- check the units"
	systemd-analyze verify "$unit" "$edge_unit"
	systemd-analyze security --offline=true --threshold=20 "$unit" "$edge_unit" | grep 'Overall exposure'
	[ "${PIPESTATUS[0]}" = 0 ] || fail "a unit is not confined enough"
fi

as_hoist=(setpriv --reuid=hoist --regid=hoist --clear-groups --no-new-privs)
free_ports=(HOIST_SERVER__HTTP=127.0.0.1:0 HOIST_SERVER__PEER=127.0.0.1:0 HOIST_SERVER__GOSSIP=127.0.0.1:0)

# serving_address LOG waits until a server or an edge serves, and prints its address.
serving_address() {
	local deadline=$((SECONDS + 60))
	until grep -s '"msg":"serving"' "$1" | grep -o '"http":"[^"]*' | cut -d '"' -f 4 | grep .; do
		((SECONDS < deadline)) || { cat "$1"; fail "it does not start"; } >&2
		sleep 0.1
	done
}

start_server() { # start_server COMMAND...
	rm -f "$work/server.log"
	env "${free_ports[@]}" "${as_hoist[@]}" "$@" 2>"$work/server.log" &
	server=$!
	HOIST_ADDR=https://$(serving_address "$work/server.log")
	hoist health --current --wait --timeout 60s >/dev/null || { cat "$work/server.log"; fail "the server does not answer"; }
}

stop_server() {
	kill "$server"
	wait "$server" || fail "the server ended with exit code $?"
	server=''
}

# runbook WORDS reads the last command of the runbooks with these words into the array "command", without sudo and with the server's address.
runbook() {
	read -ra command < <(grep "^sudo .*hoist $1" docs/operations/runbooks.md | tail -1 |
		sed -E 's/^sudo (-u hoist )?//; s|https://127.0.0.1:7700|'"$HOIST_ADDR"'|')
}

echo "-- start it as the unit does"
read -ra start <<<"$(sed -n 's/^ExecStart=//p' "$unit")"
install -d -o hoist -g hoist -m 0750 /var/lib/hoist # as StateDirectory= does
export HOIST_ADDR HOIST_CA_FILE=/etc/hoist/tls/ca.pem HOME=$work
start_server "${start[@]}"

echo "-- a first token, a flag, a kill"
HOIST_TOKEN=$(hoist token bootstrap)
export HOIST_TOKEN
hoist flag create checkout --enabled
[ "$(hoist eval checkout -c targetingKey=user-1 -o json | grep -c '"value": *true')" = 1 ] || fail "the flag is not on"
hoist flag kill checkout --reason "trying the package"
[ "$(hoist eval checkout -c targetingKey=user-1 -o json | grep -c '"value": *false')" = 1 ] || fail "the flag is not killed"

echo "-- the runbooks: check the data, recover, replace the first token"
stop_server
runbook doctor
"${as_hoist[@]}" "${command[@]}" >/dev/null || fail "doctor finds a problem"
runbook 'cluster recover'
"${as_hoist[@]}" "${command[@]}" --yes >/dev/null 2>&1 || fail "the recovery fails"
unset HOIST_TOKEN
start_server "${start[@]}"
runbook 'token recover'
HOIST_TOKEN=$("${command[@]}")
export HOIST_TOKEN
hoist env unfreeze --whole cluster

echo "-- start an edge as its unit does, with the example of edge.env"
install -d -o hoist -g hoist -m 0700 /var/lib/hoist-edge
install -m 0644 /etc/hoist/tls/ca.pem /etc/hoist/upstream-ca.pem
options=$(sed -n 's/^# EDGE_OPTIONS="\(.*\)"/\1/p' /etc/hoist/edge.env | sed "s|https://[^ ]*|$HOIST_ADDR|; s/production/dev/")
read -ra start_edge <<<"$(sed -n "s/^ExecStart=//; T; s|[$]EDGE_OPTIONS|$options|p" "$edge_unit")"
env -i "HOIST_TOKEN=$(hoist token create --kind edge -e dev)" "${as_hoist[@]}" "${start_edge[@]}" --http 127.0.0.1:0 >"$work/edge.log" 2>&1 &
edge=$!
edge_url=http://$(serving_address "$work/edge.log")
application=$(hoist token create --kind server -e dev)
killed_at_edge() { hoist eval checkout -c targetingKey=user-1 -o json --addr "$edge_url" --token "$application" 2>&1 | grep -q '"value": *false'; }
deadline=$((SECONDS + 60))
until killed_at_edge; do
	((SECONDS < deadline)) || { cat "$work/edge.log"; fail "the edge does not serve the kill"; }
	sleep 0.1
done
kill "$edge"
wait "$edge" || fail "the edge ended with exit code $?"
edge=''

echo "-- install again, as an upgrade does: settings and certificates stay"
sed -i 's/^log_level: info/log_level: warn/' /etc/hoist/hoist.yaml
before=$(cat /etc/hoist/hoist.yaml /etc/hoist/tls/* | sha256sum)
apt install --reinstall "./$deb"
[ "$before" = "$(cat /etc/hoist/hoist.yaml /etc/hoist/tls/* | sha256sum)" ] || fail "an upgrade changed /etc/hoist"
hoist health >/dev/null || fail "an upgrade stopped the server"

echo "-- the rpm has the same files"
if command -v rpm2cpio >/dev/null && command -v cpio >/dev/null; then
	mkdir "$work/rpm" "$work/deb"
	rpm2cpio "$rpm" | cpio --extract --make-directories --no-absolute-filenames --quiet --directory "$work/rpm"
	dpkg-deb --extract "$deb" "$work/deb"
	mv "$work/rpm/usr/share/zsh/site-functions" "$work/rpm/usr/share/zsh/vendor-completions"
	diff -r "$work/rpm" "$work/deb"
else
	echo "skip the comparison of the rpm: there is no rpm2cpio or cpio here"
fi

echo "-- the image runs, without a shell and as a user without rights"
mkdir "$work/image" "$work/root"
tar -x -C "$work/image" -f "$image"
layer=$(python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))[0]["Layers"][0])' "$work/image/manifest.json")
tar -x -C "$work/root" -f "$work/image/$layer"
chroot --userspec=65532:65532 "$work/root" /usr/bin/hoist version

echo "-- remove it"
stop_server
apt purge hoist
[ ! -e /etc/hoist ] || fail "/etc/hoist is still there"
[ ! -e /var/lib/hoist-edge ] || fail "the cache of the edge is still there"
[ ! -e /usr/bin/hoist ] || fail "the program is still there"
[ -n "$(ls /var/lib/hoist)" ] || fail "the flags are gone"
echo "it works"
