package manual

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// dhcpNetwork runs dnsmasq as the command of the machines of fiveMachines, and makes machine d its client.
//
// With --dhcp-sequential-ip, a dnsmasq that has lost its leases gives the first address out again. With --no-ping it
// answers at once, and cannot find out from the clients which addresses are in use.
const dhcpNetwork = `unset INTERLOK_HA_FAILOVER_DELAY
WORK="exec dnsmasq --keep-in-foreground --conf-file=$PWD/dnsmasq.conf --port=0 --pid-file= --log-facility=- \
	--dhcp-sequential-ip --no-ping"
request() {
	ip -n d link set eth0 address 02:00:00:00:00:$1 &&
		ip netns exec d busybox udhcpc -f -q -n -t 40 -T 1 -s /bin/true 2>&1 | grep -o 'lease of [0-9.]*'
}
find_master() { for M in a b c; do interlok-ha is-master -q 2>/dev/null && return; done; }
cut_power() {
	disown -a # or the shell would report the killed instance in the output of a later command
	ip link set veth-$M down || return
	while pids=$(ip netns pids $M) && [ -n "$pids" ]; do kill -9 $pids || true; done
}
start_witness() { enter run $M/bootstrap.properties </dev/null >$M/run.log 2>&1 & }`

// TestLeasesInCache follows examples/dnsmasq. No address may be given out twice, first after a power cut
// of the master, and then after a power cut of all machines, from which the machine with the oldest leases returns.
func TestLeasesInCache(t *testing.T) {
	if system.Test(t); os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()

	const page, title = "examples/dnsmasq/README.md", "Small state in the cache: dnsmasq"
	guide := blocks(t, "../"+page, title)
	script, initialize, loadOldLeases := guide[0].text, guide[1].text, guide[3].text
	settings := regexp.MustCompile("(?s)```ini\n(.*?) *```").FindStringSubmatch(read(t, page))[1]
	here := strings.NewReplacer("10.0.0.", "192.0.2.", "/usr/local/bin", "$PWD", "a# ", "",
		"--unit dnsmasq.service", "-- dnsmasq")

	sh := newShell(t)
	sh.must(fiveMachines + "\n" + dhcpNetwork)
	sh.must("cat >leases-in-cache.sh <<'EOF'\n" + script + "EOF\nchmod +x leases-in-cache.sh")
	sh.must("cat >dnsmasq.conf <<EOF\n" + here.Replace(settings) + "EOF")

	request := func(client, address string) {
		if printed, _ := sh.run("request " + client); strings.TrimSpace(printed) != "lease of "+address {
			t.Fatalf("client %s got %q, want a lease of %s", client, printed, address)
		}
	}
	awaitSaved := func(client, address string) {
		saved := "interlok-ha cache get dhcp/" + address + " | grep 02:00:00:00:00:" + client
		sh.must("until find_master && " + saved + "; do sleep 0.1; done")
	}

	if printed, ok := sh.run("leases-in-cache.sh init"); ok {
		t.Fatalf("without an instance the script succeeded and printed %q, want a failure", printed)
	}

	sh.must("SITE= M=a; " + here.Replace(initialize))
	sh.must("start; M=b; interlok-ha join && start; M=c; interlok-ha join --witness && start_witness")
	request("01", "192.0.2.100")
	awaitSaved("01", "192.0.2.100")

	// In the old lease file, the lease of 192.0.2.101 never expires, and that of 192.0.2.102 has expired.
	sh.must(`printf '%s 02:00:00:00:00:%s 192.0.2.%s * *\n' 0 aa 101 1 bb 102 >dnsmasq.leases`)
	sh.must("(export XDG_RUNTIME_DIR=/run/$M\n" + loadOldLeases + ")")

	sh.must("first=$M; cut_power")
	request("02", "192.0.2.102")
	awaitSaved("02", "192.0.2.102")

	sh.must("cut_power; M=c; cut_power")
	sh.must("ip link set veth-c up && start_witness; M=$first; ip link set veth-$M up && start")
	request("03", "192.0.2.103")
	request("01", "192.0.2.100")
	request("02", "192.0.2.102")

	sh.must("for M in $first c; do cut_power; done; rm */run.log")
}

// feedReader imitates a program with one state file. It mails each article of a news feed that the state file does not
// list yet, and records on which machine it has run. It then exits with an error, like a program that fails after part
// of its work.
const feedReader = `cat >feed-reader <<'EOF'
#!/bin/sh
touch "$2"
for article in $(grep -vxFf "$2" feed); do echo $article >>mails; echo $article >>"$2"; done
echo $INTERLOK_HA_INSTANCE >reader
exit 1
EOF
chmod +x feed-reader`

// TestStateFileInCache runs the script from the section "A program with one state file" of docs/files.md, with a
// program that mails news articles. No article may be mailed twice, neither on a machine whose file is out of date, nor
// on one that has no file.
func TestStateFileInCache(t *testing.T) {
	if system.Test(t); os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()

	script := blocks(t, "files.md", "A program with one state file")[0].text
	here := strings.NewReplacer("/var/lib/interlok-ha", "$INTERLOK_HA_INSTANCE", "sleep 300", "sleep 0.2")
	sh := newShell(t)
	sh.must(fiveMachines + "\n" + feedReader + "\nWORK='exec sh feeds.sh'")
	sh.must("cat >feeds.sh <<'EOF'\n" + here.Replace(script) + "EOF")

	if printed, ok := sh.run("INTERLOK_HA_INSTANCE=. sh feeds.sh || test -e reader"); ok {
		t.Fatalf("without an instance the script ran the program and printed %q, want a failure", printed)
	}

	// The program has mailed the article "old" before there was a cluster.
	sh.must("SITE= M=a; interlok-ha init --cluster feeds --lease 1s --peers 192.0.2.1,192.0.2.2,192.0.2.3")
	sh.must("for M in b c; do interlok-ha join; done; echo old | tee feed {a,b,c}/feeds.state")
	sh.must("for M in a b c; do start; done")
	publish := func(article string) {
		sh.must("echo " + article + " >>feed; M=b")
		sh.must("until interlok-ha cache get feeds.state | grep -x " + article + "; do sleep 0.1; done")
	}
	publish("0")
	sh.onMachines("a,b,c# interlok-ha status --exit-code\n… 3 of 3 votes …\n")
	sh.must("for M in a b c; do interlok-ha is-master -q || rm $M/feeds.state; done")

	for i, machine := range []string{"c", "a", "c", "b"} {
		sh.must("M=" + machine + "; interlok-ha is-master -q || interlok-ha switchover --no-wait --to $M")
		sh.must("until grep -x $M reader; do sleep 0.1; done")
		publish(strconv.Itoa(i + 1))
	}
	sh.must("disown -a; kill -9 $(ip netns pids b); until grep -x '[ac]' reader; do sleep 0.1; done")

	if got, _ := sh.run("xargs <mails"); strings.TrimSpace(got) != "0 1 2 3 4" {
		t.Errorf("the mails are %q, want each new article once", got)
	}
	sh.must("kill -9 $(ip netns pids a; ip netns pids c); rm */run.log")
}

// TestStateFileWhenCommandsFail runs the manual's script for a program with one state file, up to the script's first
// pause between two runs. Stubs replace the script's commands, and print what they do. Once the program has run, the
// script must not exit even if saving the file fails, because a restarted script would load the older file from the
// cache.
func TestStateFileWhenCommandsFail(t *testing.T) {
	const standIns = `exec 3>&1
cache_ls() { echo feeds.state; }
cache_get() { echo old; }
cache_put() { echo put $(cat) >&3; }
cache() { cache_$2; }
reader() { echo run; echo new >>"$2"; }
sleep() { [ $1 != 300 ] || { echo pause; exit; }; }`
	here := strings.NewReplacer("/var/lib/interlok-ha", ".", "interlok-ha", "cache", "feed-reader", "reader")
	script := here.Replace(blocks(t, "files.md", "A program with one state file")[0].text)

	for _, test := range []struct{ name, fault, want string }{
		{"nothing fails", "", "run put old new pause"},
		{"the file cannot be loaded", "cache_get() { echo half; false; }", ""},
		{
			"the first put fails",
			"cache_put() { ! mkdir failed && echo put $(cat) >&3; }",
			"run put old new pause",
		},
		{"the first run writes no file", "cache_ls() { :; }; reader() { echo run; }", "run pause"},
		{"the file is almost too large", "cache_get() { head -c 1000000 /dev/zero; }", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "sh", "-c", standIns+"\n"+test.fault+"\n"+script)
			cmd.Dir = t.TempDir()

			printed, err := cmd.Output()
			got := strings.Join(strings.Fields(string(printed)), " ")
			mustFail := test.want == ""
			if got != test.want || (err != nil) != mustFail {
				t.Errorf("the script did %q, with the error %v; want %q", got, err, test.want)
			}
		})
	}
}

// TestRestoreBeforeStart runs the guide's script for Litestream, with a stand-in that restores the text "new". If any
// command of the script fails, the service must not start, because it could find the old database.
func TestRestoreBeforeStart(t *testing.T) {
	const standIn = `litestream() { if [ "$1" = restore ]; then echo new >"$3"; else cat current/orders.db; fi; }`
	script := blocks(t, "../examples/litestream/README.md", "SQLite with Litestream")[0].text

	for _, test := range []struct{ name, fault, want string }{
		{"nothing fails", "", "new\n"},
		{"the store is unreachable", `litestream() { [ "$1" != restore ] && cat current/orders.db; }`, ""},
		{"the former files cannot be removed", `rm() { [ "$2" != previous ]; }`, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			here := strings.NewReplacer("/var/lib/orders", ".", "exec litestream", "litestream")
			lines := []string{"mkdir current; echo old >current/orders.db", standIn, test.fault, here.Replace(script)}
			cmd := exec.Command("sh", "-c", strings.Join(lines, "\n"))
			cmd.Dir = t.TempDir()

			got, err := cmd.Output()
			mustFail := test.want == ""
			if string(got) != test.want || (err != nil) != mustFail {
				t.Errorf("the service found %q, with the error %v; want %q", got, err, test.want)
			}
		})
	}
}
