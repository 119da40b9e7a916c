# Steps that measure. They report their figures, and fail only on errors or wrong results.

step_bench() {
	need make redis-server redis-benchmark:redis-tools etcd:etcd-server
	make bench-cache
}
step_hooks() {
	need make
	make bench-hooks
}
step_workflows() {
	need make
	make bench-workflows
}
step_address() {
	need_namespaces
	need make keepalived ping:iputils-ping
	make bench-address RUNS=5 SHORT_RUNS=9
}
step_failover() {
	need_namespaces
	need keepalived redis-server redis-sentinel etcd:etcd-server etcdctl:etcd-client
	go -C test/bench/failover run . -all -short-runs=5
}
step_scale() { go -C test/bench test -count=1 -v -timeout=60m $(day_night -short '') ./scale -measure; }
step_listing() { go test -run='^$' -bench=Listing -benchtime=20x -v ./test/e2e; }
step_idle() { go test -run='^$' -bench=Idle -benchtime=1x ./test/e2e -idle="$(day_night 10s 30s)"; }
