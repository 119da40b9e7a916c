#!/bin/bash
# build.sh FOLDER: builds interlok-ha-profiler.jar in FOLDER, as Java 8 byte code.
# It needs a JDK 17 or later and no other jar: stubs/ declares what is used of
# Interlok and AspectJ, which are there when the adapter runs. The same commit and
# JDK give the same bytes.
set -euo pipefail
mkdir -p "$1"
to=$(cd "$1" && pwd)/interlok-ha-profiler.jar
cd "$(dirname "$0")"
command -v javac >/dev/null || { echo "clients/java/build.sh: javac is missing; install a JDK, for Debian: apt-get install default-jdk-headless" >&2; exit 1; }
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
# AspectJ reads the names of an advice's parameters from what -g adds.
find src -name '*.java' -print0 | sort -z | xargs -0 javac --release 8 -g -Xlint:all,-options,-rawtypes -implicit:none -sourcepath stubs -d "$classes"
cp -r src/META-INF "$classes"
cd "$classes"
rm -f "$to"
find . -type f | LC_ALL=C sort | xargs jar --create --file "$to" --no-manifest --date "$(TZ=UTC date -d "@${SOURCE_DATE_EPOCH:-$(git -C "$OLDPWD" log -1 --format=%ct)}" +%FT%TZ)"
