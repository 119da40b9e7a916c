#!/bin/bash
# Builds release/: the packages for each processor in ARCHES, and their checksums. It uploads nothing.
set -euo pipefail
cd "$(dirname "$0")/.."
command -v javac >/dev/null || { echo "a release needs a JDK 25 for the jar; make package does without" >&2; exit 1; }
rm -rf release
mkdir release
for arch in ${ARCHES:-amd64 arm64}; do
	GOARCH=$arch bash packaging/build.sh
	mv dist/* release/
done
compgen -G 'release/*.tgz' >/dev/null || { echo "a release needs Node.js 26; make package does without" >&2; exit 1; }
(cd release && sha256sum -- * >../dist/SHA256SUMS)
mv dist/SHA256SUMS release/
