#!/bin/bash
# tag-adapters.sh TAG tags each adapter module for the release with that tag, and prints the new tags. It pushes nothing.
#
# On main an adapter requires a commit of the core, because the release's tag does not exist yet. Go ranks such a commit
# below a release, and could combine the adapter with an older core. So the tags point to a child of the release's
# commit, in which each adapter requires the release itself.
set -euo pipefail
cd "$(dirname "$0")/.."
release=${1:?name the tag of the release, such as v0.6.0}
git rev-parse -q --verify "refs/tags/$release" >/dev/null || { echo "there is no tag $release; create it first" >&2; exit 1; }

tree=$(mktemp -d)
git worktree add -q --detach "$tree" "refs/tags/$release"
trap 'git worktree remove --force "$tree"' EXIT
adapters=$(git -C "$tree" ls-files ':(glob)profiler/*/go.mod' | xargs -n 1 dirname)
for adapter in $adapters; do
	go mod edit -require="github.com/interlok-ha/interlok-ha@$release" "$tree/$adapter/go.mod"
done

# The commit gets the name and the time of the release's commit, so that a repeated job makes the same one.
of_release() { git -C "$tree" log -1 --format="$1"; }
export GIT_{AUTHOR,COMMITTER}_NAME="$(of_release %cn)" GIT_{AUTHOR,COMMITTER}_EMAIL="$(of_release %ce)"
export GIT_{AUTHOR,COMMITTER}_DATE="$(of_release %cI)"
git -C "$tree" commit -qa --no-gpg-sign -m "profiler: let the adapters require $release"
for adapter in $adapters; do
	git -C "$tree" tag --force "$adapter/$release" >&2
	echo "$adapter/$release"
done
