#!/usr/bin/env bash
# Installs an SDK with the command in its guide, and its test service, into an empty directory: install.sh NAME DIRECTORY.
# `make package-NAME` must have run. Go's service imports hoist's module, or with HOIST_GO_PACKAGE the module hoist-go, which the
# toolchain HOIST_PACKAGE_GO then builds.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
guide=$root/docs/guides/sdk-$1.md
cd "$2"

# documented PREFIX runs the guide's first command that starts with the prefix.
documented() {
	local command
	command=$(grep -m 1 -E "^$1( |$)" "$guide") || { echo "no command \"$1\" in $guide" >&2; exit 1; }
	eval "${command//path\/to\/hoist/\"\$root\"}"
}

# redirect_git_url makes the project's git URL serve the current files of the checkout. The commit is the same for the same files, so Go's
# build cache stays valid.
redirect_git_url() {
	local git=(git --git-dir hoist.git -c user.name=test -c user.email=test@localhost) date commit
	date=$(git -C "$root" log -1 --format=%cI)
	git init -q --bare hoist.git
	git -C "$root" rev-parse --path-format=absolute --git-path objects >hoist.git/objects/info/alternates
	git -C "$root" --git-dir "$PWD/hoist.git" --work-tree . add -A
	commit=$(GIT_AUTHOR_DATE=$date GIT_COMMITTER_DATE=$date "${git[@]}" commit-tree --no-gpg-sign -m snapshot "$("${git[@]}" write-tree)")
	"${git[@]}" update-ref HEAD "$commit"
	export GIT_CONFIG_GLOBAL=$PWD/gitconfig
	git config --global "url.file://$PWD/hoist.git.insteadOf" https://github.com/hoistflags/hoist
}

# publish_go_package makes the git URL of the Go SDK's module serve bin/hoist-go, with the commands of the release page.
publish_go_package() {
	export GIT_CONFIG_GLOBAL=$PWD/gitconfig
	git config --global user.name test
	git config --global user.email test@localhost
	git config --global "url.file://$PWD/hoist-go.git.insteadOf" https://github.com/hoistflags/hoist-go
	git init -q --bare -b main hoist-go.git
	mkdir dist && tar -czf dist/hoist-go-1.999.0.tar.gz -C "$root/bin" hoist-go
	grep bin/release-go "$root/RELEASING.md" | v=1.999.0 sh -e
}

install_npm_package() {
	echo '{"type": "module"}' >package.json
	npm_config_prefer_offline=true npm_config_audit=false npm_config_fund=false documented 'npm install'
}

case $1 in
go)
	if [ -n "${HOIST_GO_PACKAGE:-}" ]; then
		go run -C "$root/tools" ./gosdk program "$root/sdk/contract/goservice" "$PWD/app"
		publish_go_package
		package=github.com/hoistflags/hoist-go
		if [ -n "${HOIST_PACKAGE_GO:-}" ]; then
			PATH=$(GOTOOLCHAIN=$HOIST_PACKAGE_GO go env GOROOT)/bin:$PATH
			export GOTOOLCHAIN=local
			unset GOROOT
		fi
	else
		mkdir app && cp "$root/sdk/contract/goservice/main.go" app
		redirect_git_url
		package=github.com/hoistflags/hoist/transport/client
	fi
	# A module cache of its own keeps the snapshot out of the user's, which serves the dependencies.
	GOPROXY=file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)
	export GOPROXY GOMODCACHE=$PWD/modules GOPRIVATE=github.com/hoistflags GOSUMDB=off
	export GOFLAGS='-trimpath -gcflags=all=-dwarf=false -tags=disable_pgv -modcacherw' GOWORK=off
	cd app
	go mod init example.com/service
	documented "go get $package"
	go build -buildvcs=false -o ../service .
	;;
node)
	install_npm_package
	cp -R "$root/sdk/node/node_modules/@openfeature" node_modules
	sed -E 's|"\.\./src/index\.js"|"hoistflags"|; s|"\.\./src/([a-z]+)\.js"|"hoistflags/\1"|' \
		"$root/sdk/node/dist/test/contract-service.js" >service.js
	;;
browser)
	install_npm_package
	cp "$root/sdk/browser/test/contract-service.mjs" service.js
	mkdir generic && cp "$root"/conformance/node/{package.json,package-lock.json,page.mjs} generic
	npm ci --prefix generic --no-audit --no-fund --prefer-offline --ignore-scripts
	;;
python)
	redirect_git_url
	"${PYTHON:-python3}" -m venv venv
	PATH=$PWD/venv/bin:$PATH PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_CONSTRAINT=$root/sdk/python/requirements-dev.txt documented 'pip install'
	# The results also hold for the wheel, which is built from the sdist, because it has the same files.
	venv/bin/python -m zipfile -e "$root"/sdk/python/dist/*.whl wheel
	diff -r -x __pycache__ -x _version.py wheel/hoistflags venv/lib/python*/site-packages/hoistflags
	venv/bin/pip install -q --disable-pip-version-check --constraint "$root/sdk/python/requirements-dev.txt" openfeature-sdk
	cp "$root/sdk/python/tests/contract_service.py" service.py
	;;
java)
	cat >pom.xml <<-POM
		<project>
		<modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>service</artifactId><version>1</version>
		<dependencies>
		$(sed -n '/^<dependency>/,/^<\/dependency>/p; /^<\/dependency>/q' "$guide")
		</dependencies>
		</project>
	POM
	MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" mvn -q -B -Dhoist.version="$("$root/tools/version.sh" maven)" \
		org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=lib
	jars=(lib/*)
	[ ${#jars[@]} = 1 ] || { echo "expected one jar without dependencies, found: ${jars[*]}" >&2; exit 1; }
	MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" mvn -q -B -f "$root/sdk/java/pom.xml" \
		org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory="$PWD/lib" \
		-DincludeGroupIds=dev.openfeature,org.slf4j
	mkdir -p classes/com/github/hoistflags
	cp -R "$root/sdk/java/target/test-classes/com/github/hoistflags/contract" classes/com/github/hoistflags
	;;
*)
	echo "SDK \"$1\" not found: add it to $0" >&2
	exit 2
	;;
esac
