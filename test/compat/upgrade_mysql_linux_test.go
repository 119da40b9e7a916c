package compat

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/witness/testdata/witnesstest"
)

// UPGRADE(0.14.0): That release accepts a URL for MySQL that neither verifies the server nor declines that.
func TestMySQLWitnessKeepsItsVoteWithTheLineThatConfigCheckPrints(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	if !lab.Full() {
		t.Skip("this needs -full, because it installs a database")
	}
	t.Parallel()

	db := witnesstest.MariaDB(t, "") // It has no TLS.
	db.Ctl("CREATE USER ha IDENTIFIED BY 'hunter2'; GRANT ALL ON *.* TO ha")
	url := "mysql://ha:hunter2@" + db.Addr + "/orders"

	f := newFleet(t, 2)
	start := func(program, name string) *lab.Instance {
		set := []string{"failover.witness=" + url}
		return f.Run(lab.Run{Name: name, Program: []string{program, "run"}, Set: set})
	}
	awaitAllVotes := func() {
		t.Helper()
		f.awaitSync()
		for _, i := range f.running {
			i.WaitStatus("three votes", time.Minute, func(s admin.Status) bool { return s.Votes.Heard == 3 })
		}
	}
	f.running["a"] = start(old, "a")
	f.running["b"] = start(old, "b")
	awaitAllVotes()

	// Without the step, the new release does not start, and so cannot run on without the vote.
	skipped := start(now, "c")
	if code := skipped.Exit(time.Minute); code == 0 {
		t.Fatal("the new release exits with 0 for the former URL, want a refusal")
	}

	check := f.CLI("config", "check", "--set", "failover.witness="+url, "--set", "failover.quorum=2",
		"--set", "failover.interface=lo")
	line := regexp.MustCompile(`failover.witness = (\S+)`).FindStringSubmatch(check.Stdout)
	if check.Code != 4 || line == nil || strings.Contains(check.Stdout+check.Stderr, "hunter2") {
		t.Fatalf("config check answers %+v, want an error with a line, and without the password", check)
	}
	url = strings.Replace(line[1], "PASSWORD", "hunter2", 1)

	// One machine upgrades, then the other, and then the first goes back with the same line.
	for _, step := range []struct{ program, name string }{{now, "a"}, {now, "b"}, {old, "a"}} {
		f.stop(step.name)
		f.running[step.name] = start(step.program, step.name)
		awaitAllVotes()
	}
}
