package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// These numbers are those of examples/django.
const (
	poolSize    = 8
	concurrency = 4
	teaInStock  = 1000
)

// djangoShop is examples/django on two instances, with its database.
type djangoShop struct {
	t        *testing.T
	cluster  *lab.Cluster
	postgres *witnesstest.Server
	url      string
}

func newDjangoShop(t *testing.T) *djangoShop {
	t.Helper()
	s := &djangoShop{t: t, cluster: newCluster(t, "failover.quorum=2"), postgres: witnesstest.Postgres(t, "")}
	address := fmt.Sprint("127.0.0.1:", s.cluster.PingPort(0))
	s.url = "http://" + address
	command, dir := inCopy(t, s.cluster, "../../examples/django", "-m gunicorn --threads 4 shop.wsgi -b "+address)
	env := []string{"PGHOST=" + filepath.Dir(s.postgres.Addr), "PGUSER=postgres", "PGDATABASE=postgres"}
	for _, subcommand := range []string{"migrate", "test"} {
		cmd := exec.CommandContext(t.Context(), python, "manage.py", subcommand)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("manage.py %s: %v\n%s", subcommand, err, out)
		}
	}
	for _, name := range []string{"a", "b"} {
		s.cluster.Run(lab.Run{Name: name, Command: command, Env: env})
	}
	return s
}

// post repeats a request until the shop accepts it.
func (s *djangoShop) post(path string) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	lab.Wait(s.t, "an answer to "+path, patience, func() bool {
		resp, err := client.PostForm(s.url+path, url.Values{"item": {"tea"}})
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusAccepted
	})
}

// lock blocks all writes to the orders, until its result is called.
func (s *djangoShop) lock() (unlock func()) {
	conn, err := pgx.Connect(s.t.Context(), s.postgres.URL)
	must(s.t, err)
	unlock = func() { _ = conn.Close(context.Background()) }
	s.t.Cleanup(unlock)
	_, err = conn.Exec(s.t.Context(), "BEGIN; LOCK shop_order IN EXCLUSIVE MODE")
	must(s.t, err)
	return unlock
}

func (s *djangoShop) count(from string) int {
	n, err := strconv.Atoi(strings.TrimSpace(s.postgres.Ctl("SELECT count(*) FROM " + from)))
	must(s.t, err)
	return n
}

func (s *djangoShop) await(want int, from string) {
	s.t.Helper()
	lab.Wait(s.t, fmt.Sprint(want, " of ", from), 2*patience, func() bool { return s.count(from) == want })
}

// The database dies while steps reserve items, and the master changes while steps ship them.
func TestDjangoShop(t *testing.T) {
	const blocked = "pg_stat_activity WHERE wait_event_type = 'Lock'"
	s, runs := newDjangoShop(t), 40
	if lab.Full() {
		runs = 500
	}
	master := s.cluster.Settled(patience)
	s.lock()
	for i := range runs {
		s.post(fmt.Sprint("/orders/o-", i))
	}
	s.await(concurrency, blocked)
	request(t, "GET", s.url, "") // the pages still get a connection
	s.postgres = s.postgres.Restart()
	s.await(runs, "shop_order")

	unlock := s.lock()
	for i := range runs {
		s.post(fmt.Sprint("/orders/o-", i, "/paid"))
	}
	s.await(concurrency, blocked)
	master.WaitStatus("the slave is in sync", patience, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })
	answer := make(chan lab.Answer, 1)
	go func() { answer <- s.cluster.CLI("switchover", "--no-wait", "--instance", master.Name) }()
	master.WaitStatus("it stops", patience, commandIs("stopping"))
	unlock()
	if a := <-answer; a.Code != 0 {
		t.Fatalf("the switchover has failed: %+v", a)
	}
	s.await(runs, "shop_order WHERE state = 'shipped'")

	want := fmt.Sprintf(`{"tea": %d}`, teaInStock-runs)
	if page := request(t, "GET", s.url, ""); !strings.Contains(page, want) {
		t.Errorf("the stock is not %s: %s", want, page)
	}
	const connections = "pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()"
	if n := s.count(connections); n > poolSize {
		t.Errorf("the shop has %d connections, and its pool %d", n, poolSize)
	}
}

// end returns the outcome of a run once it has one.
func (s *site) end(run flowapi.Run) (o flowapi.Outcome) {
	s.t.Helper()
	lab.Wait(s.t, "the end of "+run.ID, patience, func() bool {
		var err error
		o, err = s.flows.Wait(s.t.Context(), run)
		return err == nil && o.State != flowapi.Running
	})
	return o
}

func TestTransactionAroundSteps(t *testing.T) {
	s := newSite(t, "bank.py")
	for _, interruption := range []string{"stop", "crash"} {
		run := flowapi.Run{Workflow: "transfer", ID: interruption, Input: json.RawMessage(strconv.Quote(interruption))}
		must(t, s.flows.Start(t.Context(), run))
		o := s.end(run)
		// A stop during the last step lets the transaction commit. A crash does not.
		if interruption == "crash" {
			if o.State != flowapi.GivenUp || !strings.Contains(o.Error, "write#1 has written within a transaction") {
				t.Fatalf("after a crash the run is %+v", o)
			}
			s.cluster.Do("messages", "retry", run.ID, "--instance", "a")
			o = s.end(run)
		}
		if got := string(o.Result); got != `["debit","credit"]` {
			t.Errorf("after a %s the run is %s with the entries %s: %s", interruption, o.State, got, o.Error)
		}
	}
	must(t, s.flows.Start(t.Context(), flowapi.Run{Workflow: "hopeless", ID: "h"}))
	s.instance.WaitLog("The run h of hopeless is given up: the step charge#1 has failed", 1, patience)
}
