#!/usr/bin/env bash
# Runs Maven on the SDK with the version of this checkout, such as: sdk/java/mvn.sh install. It uses a copy of pom.xml, because a published
# POM needs a literal version. With the goal install, it then runs on the Spring Boot starter, which needs the installed SDK.
set -euo pipefail
cd "$(dirname "$0")"
version=$(../../tools/version.sh maven)
sdk=.pom-$$.xml starter=spring-boot-starter/.pom-$$.xml
trap 'rm -f "$sdk" "$starter"' EXIT

copy_with_version() { sed "s/0\.0\.0-SNAPSHOT/$version/" "$1" >"$2"; }
# C1 and the serial collector start Maven in about half the time.
run_maven() { MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" mvn -q -B -f "$@"; }

copy_with_version pom.xml "$sdk"
run_maven "$sdk" "$@"
if [[ " $* " = *" install "* ]]; then
	copy_with_version spring-boot-starter/pom.xml "$starter"
	run_maven "$starter" "$@"
fi
