package java

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const soon = 30 * time.Second

var (
	weaver = flag.String("weaver", "", "aspectjweaver.jar; without it nothing is tested here")
	built  string // the folder of the jar, and of the adapter's classes
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *weaver == "" && interlok != "" {
		*weaver = filepath.Join(interlok, "aspectjweaver.jar")
	}

	code := lab.Main(m, *weaver != "")
	_ = os.RemoveAll(built)
	os.Exit(code)
}

// adapter is the command line of an adapter, with the agents that the documentation names.
func adapter(t *testing.T, class string, args ...string) []string {
	t.Helper()
	if *weaver == "" {
		t.Skip("no -weaver")
	}
	if built == "" {
		var err error
		if built, err = os.MkdirTemp("", "ilha-java"); err != nil {
			t.Fatal(err)
		}
		lab.Do(t, "../..", "clients/java/build.sh", built)
		lab.Do(t, "adapter", "javac", "--release", "8", "-nowarn", "-sourcepath", ".:../../../clients/java/stubs",
			"-d", built, "Main.java", "Cases.java", "Inherited.java", "Limits.java", "RandomAdapter.java",
			"FileStop.java", "MessageStop.java", "Outages.java", "Launcher.java", "Times.java", "Commits.java",
			"com/adaptris/core/fs/FsHelper.java") // the jar finds the last one by its name
	}
	jar := built + "/interlok-ha-profiler.jar"
	return append([]string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-javaagent:" + *weaver,
		"-Dorg.aspectj.weaver.loadtime.configuration=META-INF/profiler-aop.xml",
		"-javaagent:" + jar, "-Dinterlok.ha.id=name", "-cp", built + ":" + jar, class}, args...)
}

// line is one of the adapter's journal.
type line struct {
	what, message, where string
}

func journal(t *testing.T, dir string) (all []line) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, "journal"))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for l := range strings.Lines(string(b)) {
		if f := strings.Fields(l); len(f) == 4 && strings.HasSuffix(l, "\n") { // else it is being written
			all = append(all, line{f[1], f[2], f[3]})
		}
	}
	return all
}

func count(all []line, what string) (n int) {
	for _, l := range all {
		if l.what == what {
			n++
		}
	}
	return n
}

// delivery matches the hash and the number that the jar adds to the name of a message.
var delivery = regexp.MustCompile(`~[0-9a-f]{8}\.[0-9a-z]{8}`)

// entries returns what the subcommand of "cache" lists.
func entries(t *testing.T, c *lab.Cluster, name, subcommand string) []admin.CacheEntry {
	t.Helper()
	var page admin.CachePage
	out := c.Do("cache", subcommand, "--cluster", c.Name, "--instance", name, "-o", "json", "--limit", "10000")
	if err := json.Unmarshal([]byte(out), &page); err != nil {
		t.Fatal(err)
	}
	return page.Entries
}

// inFlight returns the messages in flight by their names.
func inFlight(t *testing.T, c *lab.Cluster, name string) map[string]admin.CacheEntry {
	t.Helper()
	return byName(entries(t, c, name, "in-flight"))
}

func byName(list []admin.CacheEntry) map[string]admin.CacheEntry {
	all := map[string]admin.CacheEntry{}
	for _, e := range list {
		_, key, _ := strings.Cut(e.Key, "/") // behind the workflow
		key = delivery.ReplaceAllString(key, "")
		key, _, _ = strings.Cut(key, " ") // those that are held have long ids with odd characters
		all[key] = e
	}
	return all
}

// confirmedIn returns the names of the messages that the adapter has confirmed to their senders.
func confirmedIn(lines []line) map[string]bool {
	names := map[string]bool{}
	for _, l := range lines {
		if l.what == "confirmed" {
			names[l.message] = true
		}
	}
	return names
}

// TestTakeover kills masters under load: the next one lists each message that was
// under way with its step, and its adapter repeats no publish that is known to be out.
func TestTakeover(t *testing.T) {
	command := adapter(t, "Main")
	c := lab.New(t, append([]string{"failover.workload.standby=warm"}, lab.Fast...)...)
	dir := filepath.Join(c.Dir, "adapter")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	// The queues have no end yet, so that each master is under load, however long its successor takes to start.
	if err := os.WriteFile(filepath.Join(dir, "endless"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	command = append(command, dir, "100")
	master := c.Start("a", command...)
	master.WaitState(admin.StateMaster, soon)
	held := []string{"validate", "weigh", "to-shop", "label", "to-carrier"}
	maybe := map[string]bool{} // publishes that a master was killed in
	stays := map[string]bool{} // in flight, because the report of its end died with its master
	var before int
	for _, name := range []string{"b", "c"} {
		next := c.Start(name, command...)
		next.WaitStatus("its adapter is loaded and waits", soon, func(s admin.Status) bool { return s.Workload != nil && s.Workload.State == "standby" })
		lab.Wait(t, "load, and a message held in each step", soon, func() bool {
			all := journal(t, dir)[before:]
			return count(all, "held") == len(held) && count(all, "published") > 100
		})
		lab.Wait(t, "the slave knows where the held ones are", soon, func() bool {
			known := inFlight(t, c, name)
			return !slices.ContainsFunc(held, func(step string) bool { return known["held!"+step].Step != step })
		})
		// Reports wait in a queue, so the slave learns of an end the later, the busier the machine is.
		early := confirmedIn(journal(t, dir))
		lab.Wait(t, "the slave knows of the ends so far", soon, func() bool {
			for key := range inFlight(t, c, name) {
				if whole, _, _ := strings.Cut(key, "/"); early[whole] && !stays[key] {
					return false
				}
			}
			return true
		})
		// The next adapter begins only when this test has looked.
		if err := os.WriteFile(filepath.Join(dir, "wait"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		master.KillHard()
		next.WaitState(admin.StateMaster, soon)
		all, known := journal(t, dir), inFlight(t, c, name)
		t.Logf("%d lines, %d in flight", len(all), len(known))
		before = len(all)
		for _, step := range held {
			if e := known["held!"+step]; e.Step != step {
				t.Errorf("held in %s, and listed in %q: %+v", step, e.Step, e)
			}
		}
		confirmed := confirmedIn(all)
		for key, e := range known {
			if whole, _, _ := strings.Cut(key, "/"); confirmed[whole] {
				stays[key] = true
			}
			for _, producer := range e.Doubt {
				maybe[key+" "+producer] = true
			}
		}
		// The end of a message is reported before its confirmation, so the kill can come between the two.
		finished := byName(entries(t, c, name, "ls"))
		for _, l := range all {
			done := confirmed[l.message] || finished[l.message].State == "done"
			e, listed := known[l.message]
			if l.what == "published" && !done && !strings.ContainsAny(l.message, "?/") && !(listed && (slices.Contains(e.Published, l.where) || slices.Contains(e.Doubt, l.where))) {
				t.Errorf("%s was published by %s, and nothing is known of it: %+v", l.message, l.where, e)
			}
		}
		if err := os.Remove(filepath.Join(dir, "wait")); err != nil {
			t.Fatal(err)
		}
		master = next
	}
	c.Start("d", command...)
	if err := os.Rename(filepath.Join(dir, "endless"), filepath.Join(dir, "release")); err != nil {
		t.Fatal(err)
	}
	lab.Wait(t, "the queues are empty", 2*soon, func() bool { return count(journal(t, dir)[before:], "idle") == 4+len(held) })
	lab.Wait(t, "nothing is in flight", soon, func() bool { return len(inFlight(t, c, master.Name)) <= len(stays) })
	out, begun, want := map[string]int{}, map[string]bool{}, 0
	for _, l := range journal(t, dir) {
		if l.what == "begun" && !begun[l.message] {
			begun[l.message] = true
			want += map[string]int{"orders": 2, "parts": 3}[l.where]
		}
		if l.what == "published" && !strings.HasPrefix(l.where, "many") { // those have more than can be told apart
			out[l.message+" "+l.where]++
		}
	}
	for what, n := range out {
		if n > 1 && !maybe[what] {
			t.Errorf("published %d times: %s", n, what)
		}
	}
	if len(out) != want {
		t.Errorf("%d publishes, want %d", len(out), want)
	}
}

// TestToldApart has messages that are easily taken for each other, without any failover.
func TestToldApart(t *testing.T) {
	dir := t.TempDir()
	command := adapter(t, "Cases", dir)
	c := lab.New(t, lab.Fast...)
	c.Start("a", command...).WaitState(admin.StateMaster, soon)
	c.Start("b")
	lab.Wait(t, "all cases have run", 2*soon, func() bool { return count(journal(t, dir), "idle") == 1 })

	out := map[string]int{}
	for _, l := range journal(t, dir) {
		if l.what == "published" {
			out[l.where]++
		}
	}
	for _, tt := range []struct {
		producer string
		want     int
		what     string
	}{
		{"first", 3, "the parts of the first splitter"},
		{"second", 3, "the parts of a second splitter in the same workflow"},
		{"jms", 3, "two JMS messages with the same metadata, one of which this run has finished before"},
		{"ftp", 2, "two messages that have only a part of the metadata for an id"},
		{"order", 2, "a message with the second choice of metadata, delivered twice"},
		{"errors", 1, "what the error handler sends"},
	} {
		if out[tt.producer] != tt.want {
			t.Errorf("%s: %d publishes, want %d", tt.what, out[tt.producer], tt.want)
		}
	}

	known := inFlight(t, c, "a")
	if up, down := known["up"], known["down"]; up.Step != "up-waits" || !slices.Equal(up.Published, []string{"up"}) || down.Step != "down-waits" || len(down.Published) > 0 {
		t.Errorf("the steps of a message that is in two workflows are mixed up:\n%+v\n%+v", up, down)
	}
	if e := known["failing"]; e.Step != "fails" || len(e.Published) > 0 {
		t.Errorf("the steps of the error handler are reported: %+v", e)
	}
	lab.Wait(t, "a message has ended with an Error", soon, func() bool {
		return slices.ContainsFunc(entries(t, c, "a", "ls"), func(e admin.CacheEntry) bool {
			return e.Workflow == "error" && e.State == "failed"
		})
	})
	lab.Wait(t, "a message has ended although one of its retries found the channel unavailable", soon, func() bool {
		_, listed := inFlight(t, c, "a")["closed"]
		return !listed
	})
}

// TestClose checks that the end of the last message is reported before Java ends, although the instance is busy for a moment.
func TestClose(t *testing.T) {
	command := adapter(t, "Cases", t.TempDir(), "close")
	var ended atomic.Bool
	var reports atomic.Int32
	instance := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/steps" && reports.Add(1) <= 8 {
			w.WriteHeader(http.StatusTooManyRequests)
		} else if b, _ := io.ReadAll(r.Body); strings.Contains(string(b), `"kind":"workflow","step":"last","phase":"completed"`) {
			ended.Store(true)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer instance.Close()
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "INTERLOK_HA_URL="+instance.URL)
	if out, err := cmd.CombinedOutput(); err != nil || !ended.Load() {
		t.Errorf("the end is reported: %v, error: %v\n%s", ended.Load(), err, out)
	}
}

// TestNoWeaving starts adapters that could only publish without a fence.
func TestNoWeaving(t *testing.T) {
	command := adapter(t, "Main", t.TempDir(), "1")
	at := slices.Index(command, "-javaagent:"+*weaver)
	for _, tt := range []struct {
		name, agent, url, why string
	}{
		{"no agent", "-Dno", "http://127.0.0.1:1", "Interlok's classes are not woven"},
		{"no instance", command[at], "", "interlok-ha did not start it"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), soon)
			defer cancel()
			changed := slices.Replace(slices.Clone(command), at, at+1, tt.agent)
			cmd := exec.CommandContext(ctx, changed[0], changed[1:]...)
			if tt.url != "" {
				cmd.Env = append(os.Environ(), "INTERLOK_HA_URL="+tt.url)
			}
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "the adapter does not start: "+tt.why) {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// TestLauncherIsRefused starts an adapter whose classes only a launcher's class loader finds.
func TestLauncherIsRefused(t *testing.T) {
	dir := t.TempDir()
	cmd := mockInstance(t, dir, "", func(*http.Request, string) (int, string) { return http.StatusOK, "{}" })
	lab.Do(t, built, "cp", "Launcher.class", dir)
	cmd.Args = append(cmd.Args[:slices.Index(cmd.Args, "-cp")], "-cp", dir, "Launcher", built, dir)

	out, err := cmd.CombinedOutput()
	advice := regexp.MustCompile(`does not start: .* -cp .* start\.sh `)
	if cmd.ProcessState.ExitCode() != 1 || !advice.Match(out) {
		t.Errorf("%v, want the status 1 and a line like %q\n%s", err, advice, out)
	}
}

// TestHanging has an instance that takes reports and answers none: workflows go on,
// and what has to be fenced waits. Before, it is too busy to say what a predecessor left.
func TestHanging(t *testing.T) {
	dir := t.TempDir()
	command := adapter(t, "Main", dir, "200")
	hang := make(chan struct{})
	var lists atomic.Int32
	instance := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/steps" {
			<-hang
		}
		if r.URL.Path == "/v1/in-flight" && lists.Add(1) == 1 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer instance.Close()
	defer close(hang)
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "INTERLOK_HA_URL="+instance.URL)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	quiet := func(l line) bool { return l.what == "idle" && l.where == "quiet" }
	lab.Wait(t, "the workflow without a producer is done", soon, func() bool { return slices.ContainsFunc(journal(t, dir), quiet) })
	if n := count(journal(t, dir), "published"); n > 0 {
		t.Errorf("%d publishes without a fence", n)
	}
	if n := lists.Load(); n != 2 {
		t.Errorf("the adapter has asked %d times what was left; want 2, since the first was refused", n)
	}
}
