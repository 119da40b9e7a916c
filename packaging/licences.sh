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

# licences_in FOLDER prints the names of its licence files.
licences_in() {
	ls -p "$1" | grep -iE '^(licen[cs]e|copying|notice|patents)' | grep -vE '(\.go|/)$' || true
}

# find_licences reads packages, and prints the module, name and path of each licence that covers one of them.
find_licences() {
	while read -r module package dir; do
		case $module in github.com/interlok-ha/*) continue ;; esac # The file LICENSE covers our own modules.

		# Go names no folder for a vendored module, so that folder is derived from the package's.
		subfolder=${package#"${module%@*}"}
		top=${dir%"$subfolder"}
		[ -n "$(licences_in "$top")" ] ||
			{ echo "$module has no licence file in $top; find its licence before you release" >&2; exit 1; }

		# Code that a module has copied from elsewhere has its own licence, in the package's folder or above it.
		while true; do
			for file in $(licences_in "$top$subfolder"); do
				name=$subfolder/$file
				printf '%s %s %s\n' "$module" "${name#/}" "$top$name"
			done
			[ -n "$subfolder" ] || break
			subfolder=${subfolder%/*}
		done
	done
}

format='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{$.ImportPath}} {{$.Dir}}{{end}}{{end}}'
packages=$(GOOS=linux CGO_ENABLED=0 go -C "$folder" list -deps -f "$format" "$program")
licences=$(printf '%s\n' "$packages" | tr '\\' / | find_licences) # On Windows, Go prints backslashes.

printf '%s\n' "$licences" | LC_ALL=C sort -u | while read -r module name path; do
	printf '\n======== %s: %s\n\n' "$module" "$name"
	cat "$path"
done
