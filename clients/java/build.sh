#!/bin/bash
# build.sh FOLDER: builds interlok-ha-profiler.jar in FOLDER.
# It needs a JDK 25 or later and no other jar: stubs/ declares what is used of
# Interlok and AspectJ, which are there when the adapter runs. The same commit and
# JDK give the same bytes.
#
# The jar has the byte code of Java 8, because it is loaded into the JVM of an existing
# Interlok, and the supported releases of Interlok run on Java 8 to 17.
set -euo pipefail
mkdir -p "$1"
to=$(cd "$1" && pwd)/interlok-ha-profiler.jar
cd "$(dirname "$0")"
jdk=$(javac --version 2>/dev/null | sed -nE 's/^javac ([0-9]+).*/\1/p') || true
if [ "${jdk:-0}" -lt 25 ]; then
	echo "clients/java/build.sh: javac is missing or too old; install a JDK 25 or later, and put its folder bin first in PATH" >&2
	exit 1
fi
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
# AspectJ reads the names of an advice's parameters from what -g adds.
find src -name '*.java' -print0 | sort -z | xargs -0 javac --release 8 -g -Xlint:all,-options,-rawtypes -implicit:none -sourcepath stubs -d "$classes"
cp -r src/META-INF "$classes"
cd "$classes"
rm -f "$to"
find . -type f | LC_ALL=C sort | xargs jar --create --file "$to" --no-manifest --date "$(TZ=UTC date -d "@${SOURCE_DATE_EPOCH:-$(git -C "$OLDPWD" log -1 --format=%ct)}" +%FT%TZ)"
