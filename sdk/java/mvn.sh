#!/usr/bin/env bash
# Runs Maven on the SDK with the version of this checkout, such as: sdk/java/mvn.sh install. It uses a copy of pom.xml, because a published
# POM needs a literal version.
set -euo pipefail
cd "$(dirname "$0")"
version=$(../../tools/version.sh maven)
trap 'rm -f ".pom-$$.xml" ".relocation-$$.xml"' EXIT
sed "s/0\.0\.0-SNAPSHOT/$version/" pom.xml >".pom-$$.xml"
if [[ " $* " = *" install "* ]]; then
	sed "s/0\.0\.0-SNAPSHOT/$version/" relocation.xml >".relocation-$$.xml"
	set -- "$@" install:install-file -Dpackaging=pom -Dfile="$PWD/.relocation-$$.xml" -DpomFile="$PWD/.relocation-$$.xml"
fi
# C1 and the serial collector start Maven in about half the time.
MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" mvn -q -B -f ".pom-$$.xml" "$@"
