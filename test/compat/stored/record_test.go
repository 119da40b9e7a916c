//go:build linux

package stored

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/clone"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

var recordInto = flag.String("record", "", "the folder for a new recording; record.sh sets this")

// releaseDir is where record.sh puts the programs of the release.
const releaseDir = "/srv/release"

var recordedPrograms = programs{
	instance: releaseDir + "/interlok-ha",
	shop:     releaseDir + "/shop",
	python:   "python3",
	modules:  releaseDir + "/python",
}

// These settings give a lease of 2 s.
var timing = []string{"failover.delay=200", "failover.retries=10"}

// timer is the timer whose drop-ins are recorded. No real machine has a unit of this name.
const timer = "recorded-report.timer"

// recordedMachine has the host name that record.sh sets, and an address that RFC 7042 reserves for documentation.
var recordedMachine = clone.Machine{Host: "recorder", Cards: []string{"00:00:5e:00:53:01"}}

// The work that the shops begin, as WORKFLOW/ID.
var (
	archivedWork = []string{
		"counts/done", "visits/done-visit", "notices/done-notice",
		"payments/done-p1", "payments/done-p2", "payments/done-p3", "payments/done-p4",
	}
	goWork = []string{
		"orders/done-order", "orders/open-order", "orders/cancelled-order", "refusals/done-refusal",
		"failures/leftover-failure", "doubts/done-doubt", "declines/done-decline", "gifts/open-gift",
		"returns/done-return", "returns/open-return", "lists/open-list", "corrections/retried-list",
		"quotes/open-quote", "labels/retried-label", "crates/retried-crate", "notices/done-late-notice",
		"sales/done", "sales/open", "sales/open-café", "rebates/retried", "reminders/sleeping", "catalogues/open",
		"baskets/open", "bundles/open", "invoices/open", "invoices/misfit", "queue/open-1", "queue/open-2",
		"hampers/done-hamper", "hampers/open-hamper",
	}
	pythonWork = []string{"py_sales/done", "py_sales/open", "py_baskets/open", "py_bundles/open", "py_late/open"}
)

func TestRecord(t *testing.T) {
	if *recordInto == "" {
		t.Skip("needs -record, which record.sh passes")
	}
	lab.Use(recordedPrograms.instance)

	t.Run("voters", recordVoters)
	t.Run("pair", recordPair)
	t.Run("single", recordSingle)
	t.Run("diverged", recordDiverged)
	t.Run("init", recordSite)
	t.Run("register", recordRegister)
	t.Run("token", recordToken)
	t.Run("machine", recordMachine)
	t.Run("units", recordUnits)
}

// recordVoters records three voters with open work. The master a is killed in the end, and b has been renamed.
func recordVoters(t *testing.T) {
	c := newCluster(t, recordedPrograms, append(timing, "failover.quorum=2", "failover.cache.commit=disk")...)

	// A small cache moves done messages into the archive.
	for _, name := range []string{"a", "b-at-first", "c"} {
		c.start(name, "failover.cache.max.entries=2")
	}
	c.awaitVoters(3)
	c.openShop(c.awaitSync(), append([]string{c.shop, "begin"}, archivedWork...)...).kill()
	c.stop("a", "b-at-first", "c")

	check(os.Rename(c.StateDir("b-at-first"), c.StateDir("b")))
	for _, name := range []string{"a", "b", "c"} {
		c.start(name)
	}
	c.awaitVoters(3)
	c.makeMaster("b")
	c.makeMaster("a")

	c.putEntries("a")
	c.reportMessages("a")
	c.deliverContent("a")
	c.beginWork("a")

	c.do("a", "backup", filepath.Join(c.Dir, "backup"))
	check(os.WriteFile(filepath.Join(c.Dir, "export"), []byte(c.do("a", "cache", "export")), 0o600))

	l := c.listAll("a")
	c.stop("c", "b")
	c.running["a"].KillHard()
	c.save("voters", l)
}

func (c *cluster) awaitVoters(n int) {
	c.awaitSync()
	for name := range c.running {
		lab.Wait(c.t, name+" knows all voters", patience, func() bool { return c.agreedVoters(name) == n })
	}
}

// makeMaster hands over to the named instance. A switchover is refused until that instance is ready.
func (c *cluster) makeMaster(name string) {
	lab.Wait(c.t, "a switchover to "+name, patience, func() bool {
		master := c.awaitSync()
		return master == name || c.command(master, "switchover", "--to", name).Run() == nil
	})
	c.awaitSync()
}

func (c *cluster) putEntries(master string) {
	c.do(master, "cache", "put", "stock/kettle", "7")
	c.do(master, "cache", "put", "stock/kettle", "6")
	c.do(master, "cache", "put", "--in-flight", "job", "begun")
	c.do(master, "cache", "put", "removed", "gone")
	c.do(master, "cache", "rm", "removed")

	binary := c.command(master, "cache", "put", "binary")
	binary.Stdin = strings.NewReader("\x00\xff\n")
	output(c.t, binary)
}

// reportMessages reports messages as the jar does. The open one is cut off in the producer "ship". One parcel has
// the id of a failed message, and so gets another key.
func (c *cluster) reportMessages(master string) {
	_, err := apitest.Report(c.t.Context(), adminclient.New(c.Socket(master)), time.Minute,
		admin.Step{ID: "failed-report", Kind: "workflow", Step: "imports", Phase: "started"},
		admin.Step{ID: "failed-report", Kind: "workflow", Step: "imports", Phase: "failed", Error: "no such item"},
		admin.Step{ID: "done-report", Kind: "workflow", Step: "orders", Phase: "started", Once: new(false)},
		admin.Step{
			ID: "done-report", Kind: "producer", Step: "ship", Phase: "started", Fence: true, Parcel: "failed-report",
		},
		admin.Step{ID: "done-report", Kind: "producer", Step: "ship", Phase: "completed"},
		admin.Step{ID: "done-report", Kind: "workflow", Step: "orders", Phase: "completed"},
		admin.Step{ID: "open-report", Kind: "workflow", Step: "orders", Phase: "started", Once: new(false)},
		admin.Step{ID: "open-report", Kind: "producer", Step: "ship", Phase: "started", Fence: true})
	if err != nil {
		c.t.Fatal(err)
	}
}

// beginWork lets the shops begin their work, and kills them when nothing moves any more.
func (c *cluster) beginWork(master string) {
	inGo := c.openShop(master, append([]string{c.shop, "begin"}, goWork...)...)
	script := filepath.Join(c.modules, "shop.py")
	inPython := c.openShop(master, append([]string{c.python, script, "begin"}, pythonWork...)...)

	for _, signal := range [][]string{
		{"--workflow=invoices", "open", "approved", `"ann"`, "--key=approval"},
		{"--workflow=invoices", "misfit", "approved", `"bob"`},
		{"--workflow=invoices", "misfit", "paid", `"a lot"`},
		{"--workflow=invoices", "misfit", "paid", "990"},
		{"--workflow=py_baskets", "open", "approved", `"ann"`},
	} {
		c.do(master, append([]string{"messages", "send"}, signal...)...)
	}
	c.awaitRest(master)

	check(inPython.input.Close())
	c.awaitRest(master)
	inPython.kill()
	inGo.kill()

	c.awaitRest(master)
	c.do(master, "messages", "cancel", "cancelled-order")
}

// awaitRest returns when neither the cache nor the calls have changed for a while.
func (c *cluster) awaitRest(master string) {
	var before listing
	lab.Wait(c.t, "the end of all changes", patience, func() bool {
		time.Sleep(2 * time.Second)
		now := append(c.listData(master), c.calls()...)
		isAtRest := slices.Equal(now, before)
		before = now
		return isAtRest
	})
}

// recordPair records two instances without a quorum, which have had some accidents. The master b stops gracefully in
// the end.
func recordPair(t *testing.T) {
	settings := append(timing, "failover.alone.wait=0", "failover.workload.stop.timeout=1s")
	c := newCluster(t, recordedPrograms, settings...)
	ignoresStop := []string{"sh", "-c", "trap '' TERM; exec sleep 1000"}

	a := c.startCommand("a", ignoresStop)
	c.awaitSync()
	b := c.startCommand("b", ignoresStop)
	c.awaitSync()
	c.putEntries("a")
	c.reportMessages("a")

	// A pause ends a term needlessly.
	a.Signal(syscall.SIGSTOP)
	b.WaitState(admin.StateMaster, patience)
	a.Signal(syscall.SIGCONT)
	lab.Wait(t, "a gap in the history", patience, func() bool {
		return strings.Contains(strings.Join(c.listPast("b"), "\n"), "a gap of")
	})
	c.makeMaster("a")

	// The next master misses some changes, which thereby diverge.
	c.stop("b")
	c.makeDivergingChanges("a")
	c.stop("a")
	c.startCommand("b", ignoresStop)
	c.awaitSync()
	c.do("b", "cache", "put", "later", "written")
	c.startCommand("a", ignoresStop)
	c.awaitSync()
	lab.Wait(t, "a diverged entry", patience, func() bool { return len(c.entries("b", "&orphans=true")) > 0 })
	c.awaitRest("b")

	// The last stop interrupts a delivery.
	c.openShop("b", c.shop, "begin", "polls/leftover-interrupted")
	l := c.listAll("b")
	c.stop("a", "b")
	c.save("pair", l)
}

// makeDivergingChanges makes each kind of change that the next master has to settle. That master writes "later" too.
func (c *cluster) makeDivergingChanges(master string) {
	c.do(master, "cache", "put", "--in-flight", "missed", "begun")
	c.do(master, "cache", "put", "applied", "written")
	c.do(master, "cache", "put", "later", "conflicting")
	c.do(master, "cache", "rm", "stock/kettle")
	c.do(master, "cache", "put", "job", "ended")

	_, err := apitest.Report(c.t.Context(), adminclient.New(c.Socket(master)), time.Minute,
		admin.Step{ID: "done-missed", Kind: "workflow", Step: "imports", Phase: "started"},
		admin.Step{ID: "done-missed", Kind: "workflow", Step: "imports", Phase: "completed"})
	if err != nil {
		c.t.Fatal(err)
	}
}

// listAll returns the listing of a recording.
func (c *cluster) listAll(master string) (l listing) {
	for _, setting := range c.settings {
		l.add("setting %s", setting)
	}
	l.add("master %s", master)
	l.add("epoch %d", c.running[master].MustStatus().Master.Epoch)

	for _, m := range c.messages(master, "") {
		if m.Unfinished != "" && m.State != "in-flight" && !m.Run && !m.is("leftover") {
			l.add("loose-end %s", m.name())
		}
	}

	status := c.running[master].MustStatus()
	for _, f := range slices.Concat(status.Problems, status.Advice) {
		if f.Code == admin.ProblemStopTimeout || f.Code == admin.AdviceLeaseShort {
			l.add("finding %s", f.Code)
		}
	}
	return slices.Concat(l, c.listPast(master), c.listData(master), slices.Sorted(slices.Values(c.calls())))
}

// save writes the recording of a cluster whose instances have ended.
func (c *cluster) save(name string, l listing) {
	write(name+".txt", strings.Join(l, "\n")+"\n")
	lab.Do(c.t, c.Dir, "tar", "--create", "--gzip", "--sort=name", "--numeric-owner", "--exclude=./run",
		"--exclude=./calls", "--file", filepath.Join(*recordInto, name+".tar.gz"), ".")
}

// write writes a file of the recording.
func write(name, text string) {
	path := filepath.Join(*recordInto, name)
	check(os.MkdirAll(filepath.Dir(path), 0o755))
	check(os.WriteFile(path, []byte(text), 0o644))
}

// recordRegister records the register in a PostgreSQL database whose vote a master has.
func recordRegister(t *testing.T) {
	database := witnesstest.Postgres(t, "127.0.0.1")
	c := newCluster(t, recordedPrograms, append(timing, "failover.quorum=2", "failover.witness="+database.URL)...)
	c.start("a")
	c.start("b")
	c.awaitVoters(3)

	var register string
	lab.Wait(t, "the witness's vote", patience, func() bool {
		register = strings.TrimSpace(database.Ctl("SELECT value FROM interlok_ha_witness"))
		return strings.Contains(register, `"reign"`)
	})
	write("register.json", register+"\n")
}

// joinToken matches the token that init prints.
var joinToken = regexp.MustCompile(`ilha\d+-[\w-]+`)

func recordToken(t *testing.T) {
	printed := output(t, exec.Command(recordedPrograms.instance, "init", "--dir", t.TempDir(), "--cluster", "shop",
		"--peers", "192.0.2.1,192.0.2.2,192.0.2.3", "--", "/bin/true"))
	write("token", joinToken.FindString(printed)+"\n")
}

// recordMachine records the file that says to which machine a cluster key belongs. Only a machine with a network card
// gets one, and record.sh has put an empty folder in place of the cards.
func recordMachine(t *testing.T) {
	const card = "/sys/class/net/eth0"
	check(os.MkdirAll(filepath.Join(card, "device"), 0o755))
	check(os.WriteFile(filepath.Join(card, "address"), []byte(recordedMachine.Cards[0]+"\n"), 0o644))
	t.Cleanup(func() { check(os.RemoveAll(card)) })

	dir := t.TempDir()
	output(t, exec.Command(recordedPrograms.instance, "init", "--dir", dir, "--cluster", "shop",
		"--peers", "192.0.2.1,192.0.2.2,192.0.2.3", "--", "/bin/true"))
	output(t, exec.Command(recordedPrograms.instance, "join", "--dir", dir))
	write("key.machine", string(must(os.ReadFile(filepath.Join(dir, "key.machine")))))
}

// recordUnits records what `unit setup` writes for a timer, on a machine with systemd.
func recordUnits(t *testing.T) {
	const folder = "/etc/systemd/system/"
	m := machine.New(t, 1).Machines[0]
	m.Write("/usr/bin/interlok-ha", string(must(os.ReadFile(recordedPrograms.instance))))
	m.Write(folder+"interlok-ha.service", "[Service]\nExecStart=/usr/bin/interlok-ha run\n")
	m.Write(folder+timer, "[Timer]\nOnCalendar=daily\nPersistent=true\n")
	m.Write(folder+strings.Replace(timer, ".timer", ".service", 1), "[Service]\nType=oneshot\nExecStart=/bin/true\n")

	m.Boot()
	m.Do("chmod", "755", "/usr/bin/interlok-ha")
	m.Do("interlok-ha", "unit", "setup", timer)

	for path := range strings.FieldsSeq(m.Do("grep", "-rl", "interlok-ha unit setup", folder)) {
		write(filepath.Join("units", strings.TrimPrefix(path, folder)), fmt.Sprintln(m.Do("cat", path)))
	}
}
