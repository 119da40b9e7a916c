# Steps that run only at night, because they are long, or need the machine for themselves.

# The simulators of the election. The step simulators runs them too, with fewer seeds.
step_sim() {
	if night; then
		go test -count=1 -v -timeout=10h ./instance/internal/electiontest -seed="$FIRST_SEED" -hours=2000 -storehours=2000 \
			-losshours=48 -oddhours=50 -handovers=5000 -failovers=10000 -coldstarts=10000 | grep -v '^=== '
		go test -count=1 -v -timeout=10h ./instance/internal/position/positiontest -seed="$FIRST_SEED" -runs=200 |
			grep -v '^=== '
		go test -count=1 ./instance/internal/work -run=TestOneCommandRuns -seeds=1000
	else
		go test -count=1 -v -timeout=20m ./instance/internal/electiontest -seed="$FIRST_SEED" -hours=1 -storehours=0.5 \
			-losshours=2 -oddhours=0.25 -handovers=100 -failovers=100 -coldstarts=100 \
			-run='Chaos|Loss|Handovers|Odd|Failovers|ColdStarts|StoreTakeover|StoreOnly' | grep -v '^=== '
	fi
}

# Random schedules of the cache, and random programs of hooks. The steps simulators and test run fewer.
step_cachemodel() {
	go test -count=1 -timeout=6h ./test/cachetest -run 'TestModel$' \
		-schedules="$(day_night 150 100000)" -seed="$FIRST_SEED"
	go test -count=1 -timeout=3h ./instance/internal/clustertest -run 'TestClusters$' \
		-clusters="$(day_night 60 3000)" -seed="$FIRST_SEED"
}
step_hooksmodel() {
	go test -count=1 -timeout=3h ./instance -run 'TestHooksModel$' \
		-programs="$(day_night 3000 300000)" -program="$FIRST_SEED"
	go test -count=1 -timeout=3h ./profiler -run 'TestDeliveriesModel$' \
		-histories="$(day_night 1000 20000)" -history="$FIRST_SEED"
	go test -count=1 -timeout=3h ./mirror -run 'Test(Deliveries|Agenda)Model$' \
		-histories="$(day_night 30 2000)" -history="$FIRST_SEED"
}

# Random programs of workflows, and a chain of 10,000 generations.
step_runsmodel() { go test -count=1 -timeout=1h ./internal/workflow/runs -run='Renews|Random' -programs=30; }

# Each condition of the deliveries is switched off once, and a plain go test has to notice that.
step_mutate() { env -u SYSTEM_TESTS -u THOROUGH_TESTS go run ./test/mutate -mutants="$(day_night 100 0)"; }

step_cover() {
	local package total
	for package in ./election ./instance/internal/position; do
		go test -coverprofile="$tmp/cover" "$package"
		total=$(go tool cover -func="$tmp/cover" | awk '/^total:/ { sub("%", "", $3); print $3 }')
		echo "$package: $total% of statements"
		awk -v have="$total" 'BEGIN { exit !(have >= 95) }' || { echo "want 95%" >&2; return 1; }
	done
}

# Package ha and the demo, with the code for other systems.
step_portable() { go_test -timeout=20m ./ha -run=TestPortable -portable; }

# The guides for Kubernetes, on real nodes. Debian has no Kubernetes servers, so they come from conda-forge.
step_kubernetes() {
	need_namespaces
	need_python
	need_gcc
	need containerd runc /usr/lib/cni/bridge:containernetworking-plugins conntrack iptables etcd:etcd-server openssl
	if ! command -v micromamba >/dev/null; then
		echo "this step needs micromamba: https://mamba.readthedocs.io/en/latest/installation/" >&2
		return 1
	fi
	PATH=$(from_conda kubernetes-$KUBERNETES kubernetes-{server,node,client}=$KUBERNETES coredns):$PATH
	cd test/kubernetes
	go_test -timeout=90m . -run=OnNodes -nodes
}

# The example with Redis. Its client takes half a minute to compile, and by day other examples survive the same kills.
step_redis() {
	need redis-server
	need_python examples/redis/requirements.txt
	cd examples/redis
	go_test -timeout=10m .
}

step_recover() {
	need_namespaces
	go_test ./test/manual -run='TestBackup|TestRecover|TestStateFileInCache'
}
step_soak() {
	need_namespaces
	go_test -timeout=2h ./test/life -run=TestLife -life='three async busy: soak'
}
step_busy() { go_test -timeout=2h ./test/e2e -run=TestBusy -busy="${BUSY:-10m}"; }

# The benchmarks' own tests, which measure nothing.
step_benchtests() { cd test/bench && go_suite . -count=1 ./...; }

# No published module calls code with a known vulnerability. This step needs the internet, unless GOVULNDB names a
# database on this machine, such as file:///srv/vulndb.
step_advisories() {
	local file failed=0
	GOBIN=$tmp go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
	for file in go.mod profiler/*/go.mod; do
		echo "$file"
		"$tmp/govulncheck" -C "$(dirname "$file")" ${GOVULNDB:+-db="$GOVULNDB"} ./... || failed=1
	done
	return $failed
}
