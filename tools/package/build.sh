#!/usr/bin/env bash
# Builds what a release consists of into dist/: make dist [PLATFORMS="linux/amd64 darwin/arm64"] [SDKS="go node"] [IMAGE=REGISTRY/hoist].
# The same commit and the same toolchains give the same bytes. See RELEASING.md.
set -eu
cd "$(dirname "$0")/../.."
: "${VERSION:?run this by make dist}" "${COMMIT:?}"
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64}
image=${IMAGE:-hoist}
[[ $image =~ ^([a-z0-9.-]+(:[0-9]+)?/)?[a-z0-9._/-]+$ ]] ||
	{ echo "invalid IMAGE \"$image\": expected a repository without a tag, such as registry.example.com/hoist" >&2; exit 2; }
out=$PWD/dist tools=$PWD/bin/package
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
export CGO_ENABLED=0 GOFLAGS="-trimpath -gcflags=all=-dwarf=false -tags=disable_pgv -buildvcs=false" TZ=UTC LC_ALL=C
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH
umask 022

# Packages compare versions: what has no number comes before every release, in the order of time.
PACKAGE_VERSION=${VERSION#v}
[[ $PACKAGE_VERSION =~ ^[0-9]+\.[0-9]+ ]] || PACKAGE_VERSION="0.0.0~$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S).${VERSION//-/.}"
PACKAGE_VERSION=${PACKAGE_VERSION//-/\~}
export PACKAGE_VERSION

# Terraform and Helm need a semantic version without the v.
semver=${VERSION#v}
[[ $semver =~ ^[0-9]+\.[0-9]+\.[0-9]+(-|$) ]] || semver=0.0.0-dev-${VERSION//[^0-9A-Za-z]/-}
provider=terraform-provider-hoist_$semver

for tool in $(go -C tools/package list tool); do tools/cached.sh "bin/package/${tool##*/}" go_tool tools/package "$tool"; done
go build -o "$tools/dist" ./cmd/hoist/internal/dist
rm -rf "$out"
mkdir -p "$out" "$stage/chart" "$stage/common/man" "$stage/common/completions"

# By default, an SDK is skipped if its toolchain is missing. One that SDKS names must be built.
available='' skipped=()
for pair in go:go node:npm browser:npm "python:${PYTHON:-python3}" java:mvn; do
	sdk=${pair%%:*} program=${pair#*:}
	if command -v "$program" >/dev/null; then available+=" $sdk"; else skipped+=("skip the $sdk SDK in make dist: it needs $program"); fi
done
for sdk in ${SDKS-$available}; do
	if [ "$sdk" = go ]; then
		tools/package/sdk.sh go "$stage"
		"$tools/dist" archive "$out/hoist-go-$semver.tar.gz" "$stage/hoist-go"
	else
		tools/package/sdk.sh "$sdk" "$out"
	fi
done

cp -R deploy/helm/hoist "$stage/chart/hoist"
sed -i "/^#/d; s/^version: .*/version: $semver/; s/^appVersion: .*/appVersion: \"$VERSION\"/" "$stage/chart/hoist/Chart.yaml"
sed -i "s|^  repository: hoist |  repository: $image |" "$stage/chart/hoist/values.yaml"
grep -qF "  repository: $image " "$stage/chart/hoist/values.yaml" || { echo "image.repository not found in the chart's values.yaml" >&2; exit 1; }
"$tools/dist" archive "$out/hoist-$semver.tgz" "$stage/chart/hoist"

# What is the same on every platform
"$tools/dist" manpages "$stage/common/man" "$VERSION"
go build -ldflags "-s -w -X main.version=$VERSION -X main.commit=$COMMIT" -o "$stage/hoist" ./cmd/hoist
"$stage/hoist" completion bash >"$stage/common/completions/hoist.bash"
"$stage/hoist" completion zsh >"$stage/common/completions/_hoist"
"$stage/hoist" completion fish >"$stage/common/completions/hoist.fish"
cp LICENSE README.md "$stage/common"

for platform in $platforms; do
	os=${platform%/*} arch=${platform#*/}
	name=hoist_${VERSION}_${os}_$arch suffix=''
	[ "$os" = windows ] && suffix=.exe
	echo "$name"
	cp -R "$stage/common" "$stage/$name"
	tools/package/licenses.sh "$os" "$arch" >"$stage/$name/THIRD-PARTY-LICENSES"
	binary=$stage/$name/hoist$suffix
	GOOS=$os GOARCH=$arch go build -ldflags "-s -w -X main.version=$VERSION -X main.commit=$COMMIT" -o "$binary" ./cmd/hoist
	"$tools/cyclonedx-gomod" bin -json -noserial -notimestamp -version "$VERSION" -output "$out/$name.sbom.json" "$binary" 2>/dev/null
	if [ "$os" = windows ]; then
		"$tools/dist" archive "$out/$name.zip" "$stage/$name"
	else
		"$tools/dist" archive "$out/$name.tar.gz" "$stage/$name"
	fi
	plugin=$stage/${provider}_${os}_$arch
	mkdir "$plugin"
	cp LICENSE "$plugin"
	tools/package/licenses.sh "$os" "$arch" deploy/terraform >"$plugin/THIRD-PARTY-LICENSES"
	GOOS=$os GOARCH=$arch go build -C deploy/terraform -ldflags "-s -w -X main.version=$semver" -o "$plugin/terraform-provider-hoist_v$semver$suffix" .
	"$tools/dist" archive "$out/${provider}_${os}_$arch.zip" "$plugin/." # the binary must be at the top of the archive
	[ "$os" = linux ] || continue
	"$tools/dist" image "$out/$name.image.tar" "$platform" "$binary" "$VERSION"
	gzip -9n "$stage/$name"/man/*
	cat LICENSE "$stage/$name/THIRD-PARTY-LICENSES" >"$stage/$name/copyright"
	for format in deb rpm; do
		STAGE=$stage/$name ARCH=$arch "$tools/nfpm" package -f tools/package/nfpm.yaml -p "$format" -t "$out/$name.$format" >/dev/null
	done
done
cd "$out"
echo '{"version": 1, "metadata": {"protocol_versions": ["6.0"]}}' >"${provider}_manifest.json"
sha256sum -- "$provider"_*.zip "${provider}_manifest.json" >"${provider}_SHA256SUMS"
sha256sum -- * >"$stage/SHA256SUMS"
mv "$stage/SHA256SUMS" .
ls -l
[ -n "${SDKS+set}" ] || for line in "${skipped[@]}"; do echo "$line"; done
cd "$OLDPWD"
tools/package/lint.sh --skip-missing dist/*
