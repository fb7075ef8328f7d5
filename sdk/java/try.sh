#!/usr/bin/env bash
# Tries the packaged SDK outside the checkout: the first snippet of its guide, TLS, a proxy, a slow shutdown, and the Spring Boot example.
# Usage: HOIST_BINARY=/path/to/hoist try.sh /path/to/JAR, after make package-java.
set -euo pipefail
jar=$1
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'exec 3>&-; jobs -p | xargs -r kill 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"
quick=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

fail() {
	echo "$1" >&2
	tail -n 40 ./*.log >&2
	exit 1
}

# await PATTERN COMMAND... repeats the command until its output matches, and prints the first match.
await() {
	local pattern=$1 deadline=$((SECONDS + 180)) output
	shift
	until output=$("$@" 2>&1) && grep -o -m 1 -E "$pattern" <<<"$output"; do
		((SECONDS < deadline)) || fail "$* did not print $pattern, but: $output"
		sleep 0.2
	done
}

hoist() { HOME=$work HOIST_TOKEN=$admin "$HOIST_BINARY" "$@"; }

cp -R "$root/examples/spring-service" service
rm -rf service/target
MAVEN_OPTS="${quick[*]} ${MAVEN_OPTS:-}" mvn -q -B -f service -Dhoist.version="$("$root/tools/version.sh" maven)" \
	compile jar:jar spring-boot:repackage >maven.log 2>&1 &
building=$!

HOME=$work "$HOIST_BINARY" dev "$root/examples/shop" --http 127.0.0.1:0 --token-file tokens.yaml >server.out 2>&1 &
HOIST_ADDR=$(await '127\.0\.0\.1:[0-9]+' cat server.out)
HOIST_TOKEN=$(sed -n 's/^server: //p' tokens.yaml)
admin=$(sed -n 's/^admin: //p' tokens.yaml)
export HOIST_ADDR HOIST_TOKEN

foreign=$(jar tf "$jar" | grep '\.class$' | grep -v '^com/github/hoistflags/' || true)
[ -z "$foreign" ] || fail "the jar has classes that could conflict with an application's: $foreign"

# The snippet needs nothing but the jar.
awk '/^```java$/ { inside = 1; next } inside && /^```$/ { exit } inside' "$root/docs/guides/sdk-java.md" >guide.txt
sed 's/ofSeconds/ofMinutes/' guide.txt >Shop.java
output=$(java "${quick[@]}" -cp "$jar" Shop.java 2>snippet.log) || fail "the snippet failed"
[[ $output = "new checkout: true"*"pageSize=20]" ]] || fail "the snippet printed: $output"
cp guide.txt Shop.java
output=$(HOIST_TOKEN=rejected java "${quick[@]}" -cp "$jar" Shop.java 2>snippet.log) || fail "the snippet does not start without flags"
[[ $output = "new checkout: false"*"pageSize=10]" ]] || fail "without flags, the snippet printed: $output"
hoist export --format sdk -f flags.json >/dev/null
without_server=(env -u HOIST_ADDR -u HOIST_TOKEN)
output=$("${without_server[@]}" FLAGS_FILE=flags.json java "${quick[@]}" -cp "$jar" Shop.java 2>snippet.log) ||
	fail "the snippet does not start from a flag file"
[[ $output = "new checkout: true"*"pageSize=20]" ]] || fail "from a flag file, the snippet printed: $output"
! "${without_server[@]}" java "${quick[@]}" -cp "$jar" Shop.java 2>snippet.log || fail "the snippet starts without a file or an address"
grep -q 'invalid addr' snippet.log || fail "the snippet does not name the missing address"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=edge -addext subjectAltName=IP:127.0.0.1 \
	-keyout key.pem -out ca.pem 2>openssl.log
edge_token=$(hoist token create --kind edge 2>token.log)
HOME=$work HOIST_TOKEN=$edge_token "$HOIST_BINARY" edge --upstream "$HOIST_ADDR" --http 127.0.0.1:0 --data-dir edge --log-level error \
	--tls-cert-file ca.pem --tls-key-file key.pem >edge.out 2>edge.log &
edge=https://$(await '127\.0\.0\.1:[0-9]+' cat edge.out)
java "${quick[@]}" -cp "$jar:$root/sdk/java/target/test-classes" com.github.hoistflags.TlsCheck "$edge" ca.pem >tls.log 2>&1 ||
	fail "TLS through an edge failed"

# A client is listed, and confirms kills, until the application's own shutdown hook closes it.
mkfifo drain
exec 3<>drain
java "${quick[@]}" -cp "$jar:$root/sdk/java/target/test-classes" com.github.hoistflags.DrainingService <drain >drain.log 2>&1 3>&- &
draining=$!
await draining cat drain.log >/dev/null
hoist flag kill banner-text --wait-for clients --timeout 3m >kill.log 2>&1 || fail "the draining service did not confirm the kill"
[[ $(hoist clients) = *draining-service* ]] || fail "the draining service is not listed"
exec 3>&-
wait "$draining" || fail "the draining service failed"

wait "$building" || fail "the Spring Boot example was not built"
java "${quick[@]}" -jar service/target/spring-service-1.jar --server.port=0 >service.log 2>&1 &
service=$!
url=http://127.0.0.1:$(await 'Tomcat started on port [0-9]+' cat service.log | grep -o '[0-9]*$')
await 'new checkout is true' curl -sS "$url" >/dev/null
hoist flag kill new-checkout --wait-for clients --timeout 3m >kill.log 2>&1 || fail "the service did not confirm the kill"
[[ $(curl -sS "$url") = *"new checkout is false"* ]] || fail "the service confirmed the kill, but does not serve it"
kill "$service"
wait "$service" || true
await spring-service hoist flag usage new-checkout >/dev/null
echo "the snippet, TLS and the Spring Boot example work with $(basename "$jar")"
