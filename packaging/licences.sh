#!/bin/bash
# Prints the licences of all modules that the program links on Linux. It takes them from the versions in go.mod.
set -euo pipefail
cd "$(dirname "$0")/.."

cat <<'END'
interlok-ha contains the Go modules below, without changes. `go mod download MODULE@VERSION` fetches the source of each
one, also of those under the Mozilla Public License. The Go runtime and standard library have the same licence as
golang.org/x/sys.
END

format='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}'
GOOS=linux CGO_ENABLED=0 go list -deps -f "$format" ./cmd/interlok-ha | LC_ALL=C sort -u | while read -r module dir; do
	files=$(ls "$dir" | grep -iE '^(licen[cs]e|copying|notice|patents)' | LC_ALL=C sort) ||
		{ echo "$module has no licence file in $dir; find its licence before you release" >&2; exit 1; }

	for file in $files; do
		printf '\n======== %s: %s\n\n' "$module" "$file"
		cat "$dir/$file"
	done
done
