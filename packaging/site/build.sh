#!/usr/bin/env bash
# Builds the manual as a static site in dist/site, which a browser can also open without a server.
# It needs python3. The first run fetches Mermaid with npm, and mdBook with micromamba or cargo.
# Links into the code lead to the branch or tag REF, which is main by default.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

MDBOOK=0.5.2
MERMAID=13.0.0
MERMAID_SHA256=b53f1c4cf2da9c6c17fc1f09c47e5468a53df95b946bf971de53fcd675e0400f

tools=${XDG_CACHE_HOME:-$HOME/.cache}/interlok-ha
mdbook=$tools/mdbook-$MDBOOK
mermaid=$tools/mermaid-$MERMAID.tgz
mkdir -p "$tools"

has() { command -v "$1" >/dev/null; }
fail() { echo "site: $1" >&2 && exit 1; }
has_mermaid() { [ -f "$mermaid" ] && sha256sum --check --status <<<"$MERMAID_SHA256  $mermaid"; }

if [ ! -x "$mdbook/bin/mdbook" ]; then
	if has micromamba; then
		micromamba create -qy -p "$mdbook" -c conda-forge "mdbook=$MDBOOK"
	elif has cargo; then
		cargo install --locked --root "$mdbook" "mdbook@$MDBOOK"
	else
		fail "cannot fetch mdBook $MDBOOK; install micromamba or cargo"
	fi
fi

if ! has_mermaid; then
	has npm || fail "cannot fetch Mermaid $MERMAID; install npm"
	npm pack --loglevel=error --pack-destination "$tools" "mermaid@$MERMAID"
	has_mermaid || fail "$mermaid lacks the checksum that $0 has; check which registry npm uses"
fi

rm -rf dist/site
repository=https://github.com/${GITHUB_REPOSITORY:-interlok-ha/interlok-ha}
PATH=$mdbook/bin:$PATH python3 -B packaging/site/book.py dist/site "$repository" "${REF:-main}"

mkdir dist/site/mermaid
tar -xOf "$mermaid" package/dist/mermaid.min.js >dist/site/mermaid/mermaid.min.js
tar -xOf "$mermaid" package/LICENSE >dist/site/mermaid/LICENSE
echo "Open $PWD/dist/site/index.html"
