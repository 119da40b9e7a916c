#!/bin/bash
# record.sh COMMIT [PARTS]: records what the release at that commit stores, in the folder testdata/VERSION. PARTS is a
# regular expression for the subtests of TestRecord, by which a recording gets further files.
#
# It needs root, Python, PostgreSQL, and what package test/machine needs. The release runs in namespaces of its own, so
# that its files have no path, host name, boot id or hardware address of this machine.
set -euo pipefail
commit=${1:?usage: record.sh COMMIT [PARTS]}
parts=${2:-}
cd "$(dirname "$0")"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work"/{source,release,recording}

git -C ../../.. archive "$commit" | tar -x -C "$work/source"
cp -r testdata/shop "$work/source/shop"
go build -C "$work/source" -trimpath -o "$work/release/" ./cmd/interlok-ha ./shop
cp -r "$work/source/clients/python/src" "$work/release/python"
cp testdata/shop/shop.py "$work/release/python"
go test -c -o "$work/release/recorder"

read -r _ version _ < <("$work/release/interlok-ha" version)
if [ -e "testdata/$version" ] && [ -z "$parts" ]; then
	echo "record.sh: testdata/$version exists, and a recording is never replaced" >&2
	exit 1
fi

unshare --mount --net --uts bash -euc '
	hostname recorder
	ip link set lo up
	mount -t tmpfs tmpfs /sys/class/net
	mount -t tmpfs tmpfs /srv
	mkdir -p /run/netns
	mount -t tmpfs tmpfs /run/netns
	cp -r "$0/release" /srv/release
	echo 00000000-0000-0000-0000-000000000000 >/srv/boot_id
	mount --bind /srv/boot_id /proc/sys/kernel/random/boot_id
	cd /srv
	env -i PATH="$PATH" TZ=UTC TMPDIR=/srv release/recorder -test.v -test.run="^TestRecord\$/($1)" -record="$0/recording"
' "$work" "$parts"

for file in "$work"/recording/*; do
	if [ -e "testdata/$version/${file##*/}" ]; then
		echo "record.sh: testdata/$version has ${file##*/}, and a recording is never replaced" >&2
		exit 1
	fi
done

mkdir -p "testdata/$version"
mv "$work"/recording/* "testdata/$version"
echo "Recorded testdata/$version. Run the tests of this folder, and commit it."
