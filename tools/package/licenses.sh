#!/usr/bin/env bash
# Prints the licenses of everything that is linked into hoist for a platform, as these licenses demand of those who hand it on:
# licenses.sh linux amd64. A third argument names the folder of another program, such as deploy/terraform.
set -eu
cd "$(dirname "$0")/../.."
GOOS=$1 GOARCH=$2 go list -C "${3:-cmd/hoist}" -deps -f '{{with .Module}}{{if ne .Path "github.com/hoistflags/hoist" | and (not .Main)}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' . | sort -u | while read -r module version dir; do
	printf '\n==== %s %s, source: https://pkg.go.dev/%s@%s\n\n' "$module" "$version" "$module" "$version"
	find "$dir" -maxdepth 1 -type f \( -iname 'licen[sc]e*' -o -iname 'copying*' -o -iname 'notice*' \) | sort | xargs -d '\n' cat
done
printf '\n==== Go and its standard library\n\n'
cat "$(go env GOROOT)/LICENSE"
[ $# -lt 3 ] || exit 0
printf '\n==== The web UI\n\n'
cat web/dist/licenses.txt
