#!/bin/bash
# Builds the npm tarball into the given folder. It works in a copy, so that the checkout stays as it is.
set -euo pipefail
mkdir -p "${1:?give the folder for the tarball}"
target=$(cd "$1" && pwd)
cd "$(dirname "$0")"

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
cp -r src package.json package-lock.json tsconfig*.json README.md ../../LICENSE "$tmp"
cd "$tmp"
npm ci --silent --no-audit --prefer-offline
npm pack --silent --pack-destination "$target"
