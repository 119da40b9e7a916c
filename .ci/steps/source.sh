# Steps that read the source, and run none of it.

# The steps that follow run side by side, and would each compile the same packages.
step_build() { go build ./...; }

# step_compile fills Go's cache with what later steps would compile, in the order in which they need it. It checks
# nothing that they do not check, and they compile whatever it has left out.
step_compile() {
	local module compile=(list -export -f '{{/* print nothing */}}')
	go "${compile[@]}" -test ./...
	go_in test/porcupine "${compile[@]}" -test ./...

	git archive --prefix=release/ "$(<test/compat/testdata/latest)" | tar -x -C "$tmp"
	go -C "$tmp/release" "${compile[@]}" ./cmd/interlok-ha
	GOWORK=$(brokers_workspace) go -C test/adapters "${compile[@]}" -test .

	need_gcc
	CGO_ENABLED=1 go "${compile[@]}" -race -test $(raced_packages)
	for module in profiler/*/go.mod examples/{kafka,cloudevents,gocron} test/{frameworks,readers}; do
		go_in "${module%/go.mod}" "${compile[@]}" -test ./...
	done
	go -C examples/woven "${compile[@]}" -test ./...
	go -C packaging "${compile[@]}" ./pack
	go -C "$tmp/release" "${compile[@]}" -test ./test/life
}

modules() { git ls-files '*go.mod' | xargs -n 1 dirname; }

step_format() {
	local unformatted module
	unformatted=$(git ls-files '*.go' | xargs gofmt -l)
	[ -z "$unformatted" ] || { echo "not formatted: $unformatted" >&2; return 1; }
	bash .ci/width
	! night || go mod verify
	for module in $(modules | grep -vx packaging); do go -C "$module" mod tidy -diff; done
}

# The code has to compile for other systems too.
step_vet() {
	local os
	go -C test/tools build -o "$tmp/typecheck" ./typecheck
	for os in darwin windows $(day_night '' freebsd); do
		echo "GOOS=$os"
		GOOS=$os "$tmp/typecheck" .
	done
}

# packages_to_lint MODULE prints the folders of a module's packages. By day, a package is left out if its source is
# that of the latest release.
packages_to_lint() {
	local folder
	go -C "$1" list -e -find -f '{{.Dir}}' ./... | while read -r folder; do
		folder=.${folder#"$ROOT"}
		if is_due ":(glob)$folder/*.go" .golangci.yml; then echo "$folder"; fi
	done
}

# Go's own vet and staticcheck are among the linters.
step_lint() {
	local module packages failed=0
	for module in $(modules | grep -vx packaging); do
		packages=$(packages_to_lint "$module")
		[ -n "$packages" ] || continue
		echo "$module"
		lint "$module" $packages || failed=1
	done
	go_tool actionlint 1.7.12 github.com/rhysd/actionlint/cmd/actionlint
	return $failed
}

# The Go packages still export the names that the latest release's manual shows.
step_api() { go_test -timeout=30m ./test/compat -run=TestAPI; }

# The manifests for Kubernetes are rendered, and their settings checked.
step_manifests() {
	need promtool:prometheus
	local render='go run sigs.k8s.io/kustomize/kustomize/v5@v5.4.2 build'
	if command -v micromamba >/dev/null; then
		render="$(from_conda kubectl-$KUBERNETES kubernetes-client=$KUBERNETES)/kubectl kustomize"
	fi
	local -x GOWORK
	GOWORK=$(workspace test/kubernetes)
	cd test/kubernetes
	go_test . -skip=OnNodes -render="$render"
}

# systemd reads the units of the manual. Other programs and users stand in for those that are not installed.
step_unit() {
	need systemd-analyze:systemd
	local unit said
	sed -f packaging/template.sed docs/interlok-ha.service | diff - docs/interlok-ha@.service
	for unit in interlok-ha interlok-ha@; do
		sed -e 's#^ExecStart=.*#ExecStart=/bin/true#' -e 's#^User=.*#User=daemon#' \
			"docs/$unit.service" >"$tmp/$unit.service"
		said=$(systemd-analyze verify "$tmp/${unit/@/@orders}.service" 2>&1 || true)
		[ -z "$said" ] || { echo "$said" >&2; return 1; }
	done
	systemd-analyze security --offline=true --threshold=25 --no-pager "$tmp/interlok-ha.service" | tail -n 1
}
