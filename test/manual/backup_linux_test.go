package manual

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// fiveMachines makes network namespaces that end with the shell. The program runs on machine $M, with its files in
// the folder $SITE. The function start does what the service of the package would.
var fiveMachines = `exec unshare --net --mount bash
unset INTERLOK_HA_FAILOVER_PORT
mount -t tmpfs none /run && ` + strings.Join(system.Bridge("br0"), " ") + `
n=0; for M in a b c d e; do
	ip netns add $M && ` + strings.Join(system.Cable("br0", "veth-$M", "$M", "eth0"), " ") + `
	ip -n $M addr add 192.0.2.$((++n))/24 dev eth0 && ip -n $M link set eth0 up && ip -n $M link set lo up
done
enter() {
	export XDG_RUNTIME_DIR=/run/$SITE$M INTERLOK_HA_FAILOVER_STATE_DIR=$PWD/$SITE$M/state
	exec nsenter --net=/run/netns/$M interlok-ha "$@"
}
interlok-ha() {
	case $1 in
	init) (enter init --dir $SITE$M ${2:+--name $M} "${@:2}") && (enter init --dir $SITE$M -o json >token) ;;
	join) (enter "$@" --dir $SITE$M --name $M <token) ;;
	*) (enter "$@") ;;
	esac
}
start() { enter run $SITE$M/bootstrap.properties -- sh -c "$WORK" </dev/null >$SITE$M/run.log 2>&1 & }
WORK='echo $INTERLOK_HA_TOKEN >>tokens; exec sleep 600'`

// TestBackup types the procedures of backup.md, and then restores the same file again, after the token was
// printed.
func TestBackup(t *testing.T) {
	if system.Test(t); os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	const peers = "192.0.2.1,192.0.2.2,192.0.2.3"
	const initialize = "interlok-ha init --cluster orders --lease 1s --peers " + peers
	sh := newShell(t)
	sh.must(fiveMachines)
	step := func(title string, n int) {
		here := strings.NewReplacer("10.0.0.", "192.0.2.",
			"-- /usr/local/bin/orders", "--lease 1s -- /bin/sleep 600") // the shorter lease saves time
		sh.console(here.Replace(blocks(t, "backup.md", title)[n].text))
	}
	refused := func(command, why string) {
		t.Helper()
		if printed, ok := sh.run(command); ok || !strings.Contains(printed, why) {
			t.Fatalf("%s (succeeded: %v) printed\n%s\nwant %q", command, ok, printed, why)
		}
	}
	awaitCluster := func() {
		for _, m := range []string{"a", "b", "c"} {
			sh.must("M=" + m)
			sh.console("$ interlok-ha status --exit-code\nservice works on … 3 of 3 votes …")
		}
		sh.must("for M in a b c; do interlok-ha is-master -q && break; done")
		sh.must("until interlok-ha status | grep 'in sync: ., .'; do sleep 0.1; done")
	}
	compareAndStop := func() {
		sh.must("interlok-ha cache export | cmp - entries && { kill $(jobs -p); wait; }")
	}

	sh.must("SITE=old M=a; " + initialize + " && start && for M in b c; do interlok-ha join && start; done")
	awaitCluster()
	sh.must(`seq -f '{"cache":"FAILOVER_CACHE","key":"%g","value":"v"}' 1204 | interlok-ha cache import`)
	sh.must("interlok-ha cache export >entries && M=$(tr abc bca <<<$M)")
	step("Back up", 0)
	refused("interlok-ha restore orders.backup old$M", "has state already")
	compareAndStop()

	sh.must("SITE=new M=a; head -c -1 orders.backup >short")
	refused(initialize+" --restore short", "cut short")
	refused(initialize+" -- /bin/true --restore orders.backup", "behind the two dashes")
	sh.console("$ SITE=typo " + initialize + " -- /bin/true --restore odrers.backup\n… behind the two dashes…")
	step("Restore", 0)
	for _, m := range []string{"b", "c"} {
		sh.must("start; M=" + m)
		step("Restore", 1)
	}
	sh.must("start")
	awaitCluster()
	step("Restore", 2)
	compareAndStop()

	sh.must("SITE=again- M=a; " + initialize + " && for M in b c; do interlok-ha join && start; done")
	sh.console("$ interlok-ha status -o json\n")
	refused("interlok-ha backup orders.backup", "not in sync")
	refused("interlok-ha cache export", "no copy")
	sh.must("M=a; mkdir again-a/state/restoring")
	refused("interlok-ha run again-a/bootstrap.properties", "has not finished")
	sh.must("rmdir again-a/state/restoring && interlok-ha restore orders.backup again-a && start")
	awaitCluster()
	compareAndStop()
	sh.must("cat tokens && test $(wc -l <tokens) -ge 3 && LC_ALL=C sort -uc tokens")
}
