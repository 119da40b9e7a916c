#!/bin/bash
# Builds dist/: tar.gz, deb and rpm of the checked-out commit, for Linux, and the package for Node.js.
# GOARCH=arm64 builds for another processor. The same commit and toolchain give
# the same bytes.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022

SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
ARCH=$(go env GOARCH)
export ARCH SOURCE_DATE_EPOCH
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# The program with cobra's generator of manual pages, for this machine.
printf 'go 1.27.4\nuse (\n%s\n%s\n)\n' "$PWD" "$PWD/packaging" >"$tmp/go.work"
printf '{"Replace": {"%s": "%s"}}' "$PWD/cmd/interlok-ha/manual.go" "$PWD/packaging/manual.go" >"$tmp/overlay.json"
GOARCH='' GOOS='' GOWORK=$tmp/go.work go build -trimpath -tags manual -overlay "$tmp/overlay.json" -o "$tmp/generate" ./cmd/interlok-ha
GOARCH='' GOOS='' go -C packaging build -trimpath -o "$tmp/pack" ./pack
VERSION=$("$tmp/generate" version | cut -d ' ' -f 2)
export VERSION

name=interlok-ha-$VERSION-linux-$ARCH
rm -rf dist
mkdir -p "dist/$name/man" "dist/$name/completion"
GOOS=linux CGO_ENABLED=0 go build -trimpath -buildvcs=true -ldflags='-s -w' -o "dist/$name/interlok-ha" ./cmd/interlok-ha
cp README.md LICENSE packaging/bootstrap.properties packaging/interlok-ha.default packaging/needrestart.conf packaging/alerts.yml packaging/grafana.json "dist/$name"
bash packaging/licences.sh >"dist/$name/THIRD_PARTY_LICENSES"
if command -v javac >/dev/null; then
	clients/java/build.sh "dist/$name/java"
	cp packaging/nfpm.yaml "$tmp"
else
	echo "There is no JDK, so the packages lack interlok-ha-profiler.jar, which only Interlok's adapters need." >&2
	grep -v 'src: java/' packaging/nfpm.yaml >"$tmp/nfpm.yaml"
fi
sed -e 's#^Description=.*#Description=interlok-ha: runs a service on one of several machines#' \
	-e '/^AssertFileIsExecutable=/d' \
	-e 's#^ExecStart=.*#EnvironmentFile=-/etc/default/interlok-ha\nExecStart=/usr/bin/interlok-ha run /etc/interlok-ha/bootstrap.properties $ARGS#' \
	-e 's#/usr/local\(/bin/interlok-ha config show .*\)#/usr\1 $ARGS#' \
	-e 's#^User=.*#User=interlok-ha#' docs/interlok-ha.service >"dist/$name/interlok-ha.service"
sed -f packaging/template.sed "dist/$name/interlok-ha.service" >"dist/$name/interlok-ha@.service"
(
	cd "dist/$name"
	MANUAL=man MANUAL_DATE=$(date -u -d "@$SOURCE_DATE_EPOCH" +%F) "$tmp/generate"
	gzip -n9 man/*
	"$tmp/generate" completion bash >completion/interlok-ha.bash
	"$tmp/generate" completion zsh >completion/_interlok-ha
	"$tmp/generate" completion fish >completion/interlok-ha.fish
	find . -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	"$tmp/pack" "$tmp/nfpm.yaml"
)
tar -C dist --sort=name --owner=0 --group=0 --numeric-owner -c "$name" | gzip -n9 >"dist/$name.tar.gz"
rm -r "dist/${name:?}"
if [[ $(node --version 2>/dev/null) =~ ^v([0-9]+) ]] && ((BASH_REMATCH[1] >= 26)); then
	clients/node/build.sh dist
else
	echo "There is no Node.js 26, so dist lacks the package for Node.js." >&2
fi
ls -l dist
