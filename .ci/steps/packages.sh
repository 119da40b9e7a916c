# Steps that test Go packages, simulations and models.

# What the README tells everybody to run. Go would reuse the results of a run with the small counts.
step_test() { env -u SYSTEM_TESTS go test -count=1 ./...; }

# The packages with goroutines run under the race detector, and with their system tests.
step_race() {
	need_gcc
	need_namespaces
	local packages bulky
	packages=(./admin ./broadcast ./cache ./cache/internal/... ./failover ./ha ./instance/...)
	packages+=(./internal/mcast ./internal/tcp ./listen ./mirror ./profiler/... ./weave/hook ./workload)
	! night || packages+=(./cmd/interlok-ha ./node)
	# Large counts and much data are slow under the race detector. By day only the step test has them.
	night || unset THOROUGH_TESTS
	bulky='RandomProgramsSurvive.*|PayloadIsSentOnce|HooksModel|RunsThatOutgrow.*|MemoryThatWaitingRunsHold.*'
	bulky+='|RequestsDoNotReadTheWholeCache'
	# The programs that the tests build need no cgo.
	CGO_ENABLED=1 go test -race -exec='env CGO_ENABLED=0' -shuffle=on -timeout=15m \
		-skip="^Test($(day_night "$bulky" ''))\$" "${packages[@]}"
	# A schedule takes a second under the race detector.
	CGO_ENABLED=1 go test -race -timeout=6h ./cache/cachetest -seed="$FIRST_SEED" \
		$(day_night '-run=Model -schedules=5' -schedules=10000)
}

# The system tests of the packages that mostly start other programs, in which the race detector would see little.
step_system() {
	need_namespaces
	go test ./cmd/interlok-ha ./demo ./node ./examples/library ./examples/orders ./ha/hatest \
		./cmd/interlok-ha/internal/setup ./internal/probe ./internal/source ./internal/vip ./internal/volume
}

# The fuzzers get counts and not times, because Go's fuzzer can fail when its time ends while a worker is busy.
# Guidance by coverage needs a build of its own, and pays only in a long run.
step_fuzz() {
	local file target package program module
	git grep -Eo '^func Fuzz\w+' -- '*_test.go' | while IFS=': ' read -r file _ target; do
		package=./${file%/*}
		program=$tmp/fuzz${package//[.\/]/-}
		echo "$package $target"
		module=.
		[ ! -e "$package/go.mod" ] || module=$package
		[ -e "$program" ] || go_in "$module" test -c $(day_night '' -fuzz=.) -o "$program" "$ROOT/$package"
		(cd "$package" && "$program" -test.run='^$' -test.fuzz="^$target\$" -test.fuzzminimizetime=1x \
			-test.fuzztime="$(day_night 5000 2000000)x" -test.fuzzcachedir="$tmp/corpus$target")
	done
}

# The models do not depend on the Go code, so the same models give the same result.
step_model() {
	is_due test/model || { echo "test/model is that of the latest release; make model checks it anyway"; return 0; }
	need spin
	need_gcc
	bash test/model/run.sh "$(day_night quick full)"
}

# Porcupine checks histories of the cache. Its module keeps it out of the program's dependencies.
step_porcupine() { go_in test/porcupine test -count=1 -timeout=30m ./...; }

# Prometheus' parser and an OpenAPI validator read what the HTTP API answers.
step_readers() {
	need promtool:prometheus
	promtool test rules packaging/alerts_test.yml
	go_in test/readers test -count=1 -timeout=10m ./...
}

# Each adapter is a module of its own, and is tested against the real library. Then `go get` adds it to a new module.
step_adapters() {
	local file
	for file in profiler/*/go.mod; do
		go_in "${file%/go.mod}" test $(day_night '' -race) -count=1 -shuffle=on -timeout=5m ./...
	done
	go_in examples/kafka test -count=1 ./...
	go_in test/frameworks test $(day_night '' '-race -tags=gin') -count=1 ./... # Gin takes long to compile
	go_test -timeout=20m ./test/install -run='^TestAdapters$'
}

# Woven programs. At night orchestrion, which takes minutes to build, weaves the same example.
step_weave() {
	local flags=(-skip=TestWhichPackages) # that test builds many programs
	if night; then
		go -C examples/woven/orchestrion tool orchestrion go build -o "$tmp/orchestrated" example.com/woven
		flags=(-full -cold -orchestrated="$tmp/orchestrated")
	fi
	go -C examples/woven test ./...
	go build -o "$tmp/interlok-ha" ./cmd/interlok-ha
	(cd examples/woven && "$tmp/interlok-ha" weave --show go test ./... && "$tmp/interlok-ha" weave go run . -n 3)
	go test -count=1 -v -timeout=20m ./weave "${flags[@]}" | grep -v '^=== '
}
