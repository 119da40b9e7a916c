#!/bin/bash
# Checks that the checked-out commit may be released under the given tag. It needs the whole git history.
set -euo pipefail
cd "$(dirname "$0")/.."
tag=${1:?give the tag of the release, such as v0.16.0}

refuse() {
	echo "$1" >&2
	exit 1
}

# version_of COMMIT prints the version that the program has at that commit.
version_of() {
	git show "$1:internal/release/release.go" | sed -n 's/^const Version = "\(.*\)"$/\1/p'
}

uncommitted=$(git diff --name-only HEAD && git ls-files --others --exclude-standard -- '*.go' ':!vendor')
[ -z "$uncommitted" ] ||
	refuse "${uncommitted%%$'\n'*} has changes that the tag would lack; commit them"

# A tag may have a suffix, as in v0.16.0-rc1.
version=$(version_of HEAD)
[ "${tag%%-*}" = "v$version" ] ||
	refuse "the tag is $tag, but internal/release/release.go has $version; set the version, or begin the tag with v$version"

# The library is the core without its tests, documents and programs. The adapters have modules of their own.
library=(. ':!*_test.go' ':!*.md' ':!*/testdata/*' ':!Makefile' ':!Dockerfile')
for folder in .ci .github clients cmd docs examples packaging test; do library+=(":!$folder"); done
for file in profiler/*/go.mod; do library+=(":!${file%/go.mod}"); done

for file in profiler/*/go.mod; do
	commit=$(sed -n 's|.*interlok-ha/interlok-ha v[^ ]*-\([0-9a-f]\{12\}\).*|\1|p' "$file")
	git merge-base --is-ancestor "$commit" HEAD 2>/dev/null ||
		refuse "$file requires the commit $commit, which is not in this history; run packaging/require-core.sh"

	required=$(version_of "$commit")
	[ "$required" = "$version" ] ||
		refuse "$file requires a core of version $required; run packaging/require-core.sh"

	changed=$(git diff --name-only "$commit" HEAD -- "${library[@]}")
	[ -z "$changed" ] ||
		refuse "$file requires a core without the last changes to ${changed%%$'\n'*}; run packaging/require-core.sh"
done
