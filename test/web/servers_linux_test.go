package web

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// site is one instance that runs a program of testdata.
type site struct {
	t        *testing.T
	cluster  *lab.Cluster
	instance *lab.Instance
	flows    *flowclient.Client
	dir, url string
}

func newSite(t *testing.T, args string, set ...string) *site {
	t.Helper()
	c := newCluster(t, append(set, "failover.quorum=1")...)
	port := strconv.Itoa(c.PingPort(0))
	command, dir := inCopy(t, c, "testdata", strings.ReplaceAll(args, "PORT", port))
	s := &site{t: t, cluster: c, instance: c.Start("a", command...), dir: dir, url: "http://127.0.0.1:" + port}
	c.Settled(patience)
	s.flows = flowclient.New(c.Socket("a"))
	t.Cleanup(s.flows.CloseIdleConnections)
	return s
}

// start starts a run, and returns a function that waits for its result.
func (s *site) start(workflow string, id int) (result func() string) {
	run := flowapi.Run{Workflow: workflow, ID: strconv.Itoa(id)}
	must(s.t, s.flows.Start(s.t.Context(), run))
	return func() string {
		var o flowapi.Outcome
		var err error
		lab.Wait(s.t, "the end of "+workflow, patience, func() bool {
			o, err = s.flows.Wait(s.t.Context(), run)
			return o.State != flowapi.Running || s.begun() > 1
		})
		if err != nil || o.State != flowapi.Done {
			s.t.Fatalf("the run of %s is %+v (%v), and its step has begun %d times", workflow, o, err, s.begun())
		}
		return string(o.Result)
	}
}

// begun returns how often the step of the workflow slow has begun.
func (s *site) begun() int {
	marks, _ := os.ReadFile(s.dir + "/begun")
	return len(marks)
}

func (s *site) pid() int { return s.instance.MustStatus().Workload.PID }
func (s *site) visit()   { request(s.t, "GET", s.url, "") }
func (s *site) hangUp()  { must(s.t, syscall.Kill(s.pid(), syscall.SIGHUP)) }

// edit changes the time of a module until the reloader reacts, because it does not say when it begins to watch.
func (s *site) edit() {
	lab.Wait(s.t, "the reload", patience, func() bool {
		must(s.t, os.Chtimes(s.dir+"/jobs.py", time.Time{}, time.Now()))
		_, err := os.Stat(s.dir + "/stops")
		return err == nil
	})
}

// Workflows run in the processes that serve, and a server that replaces one of these lets its steps end.
func TestServerReplacesItsProcesses(t *testing.T) {
	const (
		gunicorn = "-m gunicorn -b 127.0.0.1:PORT "
		uvicorn  = "-m uvicorn --port PORT jobs:asgi --timeout-worker-healthcheck 60 "
	)
	for i, tt := range []struct {
		name, args string
		replace    func(*site)
	}{
		{"gunicorn preloads for gevent", gunicorn + "--preload -k gevent jobs:wsgi", (*site).hangUp},
		{"uvicorn reloads", "serve.py uvicorn PORT", (*site).edit},
		{"flask reloads", "serve.py flask PORT", (*site).edit},
		{"django reloads", "serve.py django PORT", (*site).edit},
		{"uvicorn with workers", uvicorn + "--workers 2", (*site).hangUp},
		{"gunicorn with workers", gunicorn + "-w 2 jobs:wsgi", (*site).hangUp},
		{"gunicorn with gevent", gunicorn + "-k gevent jobs:wsgi", (*site).hangUp},
		{"gunicorn with uvicorn", gunicorn + "-k uvicorn.workers.UvicornWorker jobs:asgi", (*site).hangUp},
		{"gunicorn reloads", gunicorn + "--reload jobs:wsgi", (*site).edit},
		{"gunicorn counts requests", gunicorn + "--preload --threads 2 --max-requests 2 jobs:wsgi", (*site).visit},
		{"gevent counts requests", gunicorn + "-k gevent --max-requests 2 jobs:wsgi", (*site).visit},
	} {
		if i >= 3 && !lab.Full() {
			break
		}
		t.Run(tt.name, func(t *testing.T) {
			s := newSite(t, tt.args)
			s.visit()
			if s.start("where", 1)() == fmt.Sprint(s.pid()) {
				t.Fatal("a workflow has run in the process that supervises the servers")
			}
			s.start("impatient", 1)()
			result := s.start("slow", 1)
			lab.Wait(t, "the step", patience, func() bool { return s.begun() > 0 })
			tt.replace(s)
			if got := result(); got != "3" || s.begun() != 1 {
				t.Errorf("the step has begun %d times and returned %s, want once and 3", s.begun(), got)
			}
			s.start("where", 2)()
		})
	}
}

func TestRequestStopsWaitingInAHandover(t *testing.T) {
	s := newSite(t, "-m uvicorn --port PORT jobs:asgi")
	request(t, "GET", fmt.Sprint(s.url, "/wait?", s.instance.PID), "")
	if code := s.instance.Exit(patience); code != 0 {
		t.Errorf("the instance exits with %d", code)
	}
}

func TestChildrenOfPoolsRunNoWorkflows(t *testing.T) {
	s := newSite(t, "pool.py")
	if got := s.start("pools", 1)(); got != "[false,false,false]" {
		t.Errorf("whether the children of fork, spawn and forkserver run workflows: %s", got)
	}
	if list := s.cluster.Do("messages", "ls", "--all", "--instance", "a"); strings.Count(list, "from-") != 1 {
		t.Errorf("the main module has not started exactly one run:\n%s", list)
	}
}

func TestWorkflowsBeforeAndAfterTheServerStarts(t *testing.T) {
	s := newSite(t, "-m gunicorn -b 127.0.0.1:PORT --preload loading:wsgi")
	s.visit()
	if s.start("where", 1)() == fmt.Sprint(s.pid()) {
		t.Fatal("the arbiter still runs workflows")
	}
	result := s.start("later", 1)
	lab.Wait(t, "the step", patience, func() bool { return s.begun() > 0 })
	s.hangUp()
	if got := result(); got != "3" {
		t.Errorf("the step of a workflow that was defined later has returned %s, want 3", got)
	}
}
