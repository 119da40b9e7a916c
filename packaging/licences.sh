#!/bin/sh
# Prints the licences of all modules that the program links on Linux. It takes them from the versions in go.mod.
# An argument names the folder of another program of this repository, such as examples/kafka.
# It needs no bash, which Go's image for Alpine lacks.
set -eu
cd "$(dirname "$0")/.."

folder=.
program=./cmd/interlok-ha
if [ $# -gt 0 ]; then
	folder=$1
	program=.
fi

cat <<'END'
The program contains the Go modules below, without changes. `go mod download MODULE@VERSION` fetches the source of each
one, also of those under the Mozilla Public License. The Go runtime and standard library have the same licence as
golang.org/x/sys.
END

format='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}'
modules=$(GOOS=linux CGO_ENABLED=0 go -C "$folder" list -deps -f "$format" "$program")

echo "$modules" | LC_ALL=C sort -u | while read -r module dir; do
	case $module in github.com/interlok-ha/*) continue ;; esac # The file LICENSE covers our own modules.

	dir=${dir:-vendor/${module%@*}} # Go names no folder for a vendored module.
	files=$(ls "$dir" | grep -iE '^(licen[cs]e|copying|notice|patents)' | LC_ALL=C sort)
	[ -n "$files" ] ||
		{ echo "$module has no licence file in $dir; find its licence before you release" >&2; exit 1; }

	for file in $files; do
		printf '\n======== %s: %s\n\n' "$module" "$file"
		cat "$dir/$file"
	done
done
