#!/bin/bash
# Lets the adapters require the checked-out commit of the core, so that `go get` from git brings its fixes. Run it for a
# release, after the version is set and the last change to the library is on main. Then commit what it has changed.
# A rebase of the required commit would leave the adapters with a commit that does not exist.
set -euo pipefail
cd "$(dirname "$0")/.."
core=github.com/interlok-ha/interlok-ha
version=$(TZ=UTC git log -1 --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format=v0.0.0-%cd-%h)

# The modules that use an adapter have to follow it. The others require no commit at all.
git grep -lE "$core v0\.0\.0-2" -- '*go.mod' | while read -r file; do
	go mod edit -require="$core@$version" "$file"
done
