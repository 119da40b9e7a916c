package web

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// sqlalchemyPool is how many idle connections SQLAlchemy keeps by default.
const sqlalchemyPool = 5

// programOfGuide returns a program of examples/bank, and checks that docs/web.md quotes its unit of work and its step.
func programOfGuide(t *testing.T, name string) []byte {
	t.Helper()
	program, err := os.ReadFile("../../examples/bank/" + name)
	must(t, err)
	page, err := os.ReadFile("../../docs/web.md")
	must(t, err)

	found := regexp.MustCompile(`(?s)(@interlok_ha.around_steps.*?)\n+@interlok_ha.workflow`).FindSubmatch(program)
	if found == nil {
		t.Fatalf("%s has no unit of work before its workflow", name)
	}
	if excerpt := strings.ReplaceAll(string(found[1]), "\n\n\n", "\n\n"); !strings.Contains(string(page), excerpt) {
		t.Errorf("docs/web.md lacks this part of %s:\n%s", name, excerpt)
	}
	return program
}

// bank is a program of the guide with the faults of testdata/faults.py. It has three instances with -full, else one.
type bank struct {
	t         *testing.T
	cluster   *lab.Cluster
	db        *pgx.Conn
	dir, url  string
	submitted int // the number of transfers, whose ids count from 0
}

func newBank(t *testing.T, module, server string) *bank {
	t.Helper()
	names, quorum := []string{"a"}, "1"
	if lab.Full() {
		names, quorum = []string{"a", "b", "c"}, "2"
	}
	b := &bank{t: t, cluster: newCluster(t, "failover.quorum="+quorum)}
	postgres := witnesstest.Postgres(t, "")
	postgres.Ctl("CREATE DATABASE shop")
	host := filepath.Dir(postgres.Addr)
	var err error
	b.db, err = pgx.Connect(t.Context(), "user=postgres dbname=shop host="+host)
	must(t, err)
	t.Cleanup(func() { _ = b.db.Close(t.Context()) })

	port := strconv.Itoa(b.cluster.PingPort(0))
	command, dir := inCopy(t, b.cluster, "testdata", server+port)
	b.dir, b.url = dir, "http://127.0.0.1:"+port
	must(t, os.WriteFile(filepath.Join(dir, module+".py"), programOfGuide(t, module+".py"), 0o600))
	env := []string{"BANK=" + module, "PGHOST=" + host, "PGUSER=postgres"}
	for _, name := range names {
		b.cluster.Run(lab.Run{Name: name, Command: command, Env: env})
	}
	return b
}

func (b *bank) submit(count int) {
	for range count {
		request(b.t, "PUT", fmt.Sprintf("%s/transfers/%d/100?source=ann&target=bob", b.url, b.submitted), "")
		b.submitted++
	}
}

// holdNext submits a transfer, and returns once a step waits between its commit and its record.
func (b *bank) holdNext() (release func()) {
	must(b.t, os.WriteFile(b.dir+"/hold", nil, 0o600))
	b.submit(1)
	lab.Wait(b.t, "a step that has committed", patience, func() bool { return os.Remove(b.dir+"/held") == nil })
	return func() { must(b.t, os.Remove(b.dir+"/hold")) }
}

// awaitRuns waits until all transfers are done.
func (b *bank) awaitRuns() {
	b.t.Helper()
	master := site{t: b.t, flows: flowclient.New(b.cluster.Socket(b.cluster.Settled(patience).Name))}
	defer master.flows.CloseIdleConnections()
	for id := range b.submitted {
		if o := master.end(flowapi.Run{Workflow: "transfers", ID: strconv.Itoa(id)}); o.State != flowapi.Done {
			b.t.Fatalf("the transfer %d is %+v", id, o)
		}
	}
}

func (b *bank) count(from string) (n int) {
	b.t.Helper()
	must(b.t, b.db.QueryRow(b.t.Context(), "SELECT count(*) FROM "+from).Scan(&n))
	return n
}

func (b *bank) switchOver() {
	master := b.cluster.Settled(patience)
	master.WaitStatus("slaves in sync", patience, func(s admin.Status) bool { return len(s.Cache.InSync) == 2 })
	release := b.holdNext()
	answer := make(chan lab.Answer, 1)
	go func() { answer <- b.cluster.CLI("switchover", "--no-wait", "--instance", master.Name) }()
	master.WaitStatus("it stops", patience, commandIs("stopping", "stopped"))
	release()
	if a := <-answer; a.Code != 0 {
		b.t.Fatalf("the switchover has failed: %+v", a)
	}
	must(b.t, os.RemoveAll(b.dir+"/held"))
}

func (b *bank) killMaster() {
	master := b.cluster.Settled(patience)
	release := b.holdNext()
	master.KillHard()
	release()
}

func (b *bank) checkEntries() {
	const booked = `(SELECT FROM entry GROUP BY split_part(key, '/', 2) HAVING count(*) = 2
		AND bool_or(account = 'ann' AND cents = -100) AND bool_or(account = 'bob' AND cents = 100)) AS booked`
	if whole, rows := b.count(booked), b.count("entry"); whole != b.submitted || rows != 2*b.submitted {
		b.t.Errorf("of %d transfers, %d have one debit and one credit, and there are %d rows", b.submitted, whole, rows)
	}
	for _, fault := range []string{"unrecorded", "error", "timeout"} {
		if marks, _ := filepath.Glob(b.dir + "/" + fault + "-*"); len(marks) == 0 {
			b.t.Errorf("no step has met the fault %q", fault)
		}
	}
}

func (b *bank) checkConnections() {
	const others = "pg_stat_activity WHERE datname = 'shop' AND backend_type = 'client backend' " +
		"AND pid <> pg_backend_pid()"
	lab.Wait(b.t, "only the idle connections of one pool", patience, func() bool {
		checkedOut := strings.TrimSpace(request(b.t, "GET", b.url+"/checked-out", ""))
		return checkedOut == "[0]" && b.count(others) <= sqlalchemyPool && b.count(others+" AND state <> 'idle'") == 0
	})
}

// The last master meets each kind of fault too, so a connection that one of them leaks stays visible.
func TestEachTransferIsBookedOnce(t *testing.T) {
	for module, server := range map[string]string{
		"flask_bank":   "-m gunicorn --threads 4 faults:app -b 127.0.0.1:",
		"fastapi_bank": "-m uvicorn faults:app --no-access-log --port ",
	} {
		t.Run(module, func(t *testing.T) {
			b := newBank(t, module, server)
			b.submit(4) // each kind of fault strikes one of these
			if lab.Full() {
				b.submit(160)
				b.switchOver()
				b.submit(160)
				b.killMaster()
				b.submit(500 - b.submitted)
			}
			b.awaitRuns()
			b.checkConnections()
			b.checkEntries()
		})
	}
}
