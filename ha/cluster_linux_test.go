package ha_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/internal/host/socketdir"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/leaks"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const instanceVerb = "ha-instance"

// TestMain is also the main function of the instances that TestCluster starts.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == instanceVerb {
		if err := instance(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	if !system.Wanted() {
		system.WaitTogether()
	}

	// Without this variable, the socket of a user other than root would be under TMPDIR, which may be too long.
	sockets, err := socketdir.Make("ilha", system.SocketRoom)
	if err == nil {
		err = os.Setenv("XDG_RUNTIME_DIR", sockets)
	}
	if err != nil {
		log.Fatal(err)
	}
	exit := goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(sockets)
		os.Exit(code)
	})

	goleak.VerifyTestMain(m, append(leaks.Gossip(), exit)...)
}

// instance is a program as a user writes it. It takes the flags of interlok-ha run, and -dir: there
// it leaves the address of its HTTP server, and a line in the file jobs for each job.
func instance(args []string) error {
	var cfg ha.Config
	f := flag.NewFlagSet(instanceVerb, flag.ExitOnError)
	f.StringVar(&cfg.Name, "name", "", "")
	f.StringVar(&cfg.Cluster, "cluster", "", "")
	f.Func("set", "", func(kv string) error { cfg.Set = append(cfg.Set, kv); return nil })
	f.String("log-format", "", "")
	dir := f.String("dir", "", "")
	if err := f.Parse(args); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	cfg.Addr = l.Addr().String()
	c, err := ha.Join(ctx, cfg)
	if err != nil {
		return err
	}
	http.HandleFunc("GET /{key}", func(w http.ResponseWriter, r *http.Request) {
		value, _ := c.Get(r.Context(), r.PathValue("key"))
		_, _ = w.Write(value)
	})
	http.Handle("PUT /{key}", c.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err == nil {
			err = c.Put(r.Context(), r.PathValue("key"), value)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})))
	http.Handle("GET /ready", c.Ready())
	go func() { log.Print(http.Serve(l, nil)) }()
	if err := os.WriteFile(filepath.Join(*dir, cfg.Name), []byte(cfg.Addr), 0o600); err != nil {
		return err
	}
	jobs, err := os.OpenFile(filepath.Join(*dir, "jobs"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	c.Every(ctx, 50*time.Millisecond, func() {
		fmt.Fprintln(jobs, cfg.Name)
		if held := filepath.Join(*dir, "held"); os.Rename(filepath.Join(*dir, "hold"), held) == nil { // see freeze
			for exists(held) {
				time.Sleep(time.Millisecond)
			}
		}
	})
	return c.Close()
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// trial is three instances, to which puts go all the time.
type trial struct {
	*lab.Cluster
	t      *testing.T
	dir    string
	client http.Client

	mu    sync.Mutex // guards what follows
	acked []string   // keys whose put was acknowledged
}

func (p *trial) start(name string) {
	_ = os.Remove(filepath.Join(p.dir, name)) // the address of the last one
	p.Run(lab.Run{Name: name, Program: []string{"/proc/self/exe", instanceVerb, "-dir", p.dir}})
}

func (p *trial) waitReady(name string) {
	lab.Wait(p.t, name+" is ready", time.Minute, func() bool {
		_, err := p.ask(name, http.MethodGet, "ready", "")
		return err == nil
	})
}

// ask sends a request to an instance.
func (p *trial) ask(name, method, key, value string) (string, error) {
	addr, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		return "", err
	}
	r, err := http.NewRequest(method, "http://"+string(addr)+"/"+key, strings.NewReader(value))
	if err != nil {
		return "", err
	}
	answer, err := p.client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", answer.Status, body)
	}
	return string(body), err
}

// put puts new keys by way of one instance until ctx ends.
func (p *trial) put(ctx context.Context, name string) {
	for n := 0; ctx.Err() == nil; n++ {
		key := fmt.Sprint(name, "-", n)
		if _, err := p.ask(name, http.MethodPut, key, "value of "+key); err != nil {
			time.Sleep(time.Millisecond) // it may be dead, or frozen
			continue
		}
		p.mu.Lock()
		p.acked = append(p.acked, key)
		p.mu.Unlock()
	}
}

// more waits until the three have acknowledged so many puts more, and a job has run.
func (p *trial) more(puts int) {
	count := func() int { p.mu.Lock(); defer p.mu.Unlock(); return len(p.acked) }
	want, ran := count()+puts, len(p.jobs())
	lab.Wait(p.t, "puts and jobs go on", time.Minute, func() bool { return count() >= want && len(p.jobs()) > ran })
}

// freeze stops the master at the end of a job, and returns a function that wakes it. At another moment a job may have
// been admitted already. Its line would then come after those of the next master, which nothing can prevent.
func (p *trial) freeze(master *lab.Instance) (wake func()) {
	held := filepath.Join(p.dir, "held")
	if err := os.WriteFile(filepath.Join(p.dir, "hold"), nil, 0o600); err != nil {
		p.t.Fatal(err)
	}
	lab.Wait(p.t, "a job waits at its end", time.Minute, func() bool { return exists(held) })
	master.Signal(syscall.SIGSTOP)
	return func() {
		if err := os.Remove(held); err != nil {
			p.t.Fatal(err)
		}
		master.Signal(syscall.SIGCONT)
	}
}

// jobs are the names of the instances that have run a job, in that order.
func (p *trial) jobs() []string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "jobs"))
	return strings.Fields(string(text))
}

// The master is killed, frozen and stopped while each instance receives puts. Every put that was
// acknowledged is on all instances, and the jobs of two instances never mix.
func TestCluster(t *testing.T) {
	system.Test(t)
	// A master that wakes has a fifth of the lease to end its handlers, or else its process ends.
	cluster := lab.New(t, "failover.quorum=2", "failover.delay=100", "failover.retries=25")
	p := &trial{Cluster: cluster, t: t, dir: t.TempDir(), client: http.Client{Timeout: 15 * time.Second}}
	defer p.client.CloseIdleConnections()
	names := []string{"a", "b", "c"}
	for _, name := range names {
		p.start(name)
	}
	master := p.Settled(time.Minute)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, name := range names {
		clients.Go(func() { p.put(ctx, name) })
	}
	takeovers := 0
	for _, fault := range []string{"killed", "frozen", "stopped", "killed", "frozen"} {
		p.more(100)
		begun := time.Now()
		others := p.Others(master)
		var wake func()
		switch fault {
		case "killed":
			master.KillHard()
		case "stopped":
			master.Signal(syscall.SIGTERM)
			if code := master.Exit(time.Minute); code != 0 {
				t.Errorf("stopped, it exits with %d", code)
			}
		case "frozen":
			wake = p.freeze(master)
		}
		next := p.Settled(time.Minute, others...)
		t.Logf("%s was %s, %s is master after %v", master.Name, fault, next.Name, time.Since(begun).Round(time.Millisecond))
		takeovers++
		if fault == "frozen" {
			p.more(100) // the new one works when the old one wakes
			wake()
		} else {
			p.start(master.Name)
			p.waitReady(master.Name)
		}
		master = p.Settled(time.Minute)
	}
	p.more(100)
	stop()
	clients.Wait()

	changes, last := -1, ""
	for _, name := range p.jobs() {
		if name != last {
			changes, last = changes+1, name
		}
	}
	if changes > takeovers {
		t.Errorf("after %d changes of the master the instance that runs the jobs has changed %d times: %v", takeovers, changes, p.jobs())
	}
	t.Logf("%d puts were acknowledged, %d jobs ran", len(p.acked), len(p.jobs()))
	for _, name := range names {
		p.waitReady(name)
		for _, key := range p.acked {
			if got, err := p.ask(name, http.MethodGet, key, ""); err != nil || got != "value of "+key {
				t.Errorf("%s: %s is %q, %v", name, key, got, err)
			}
		}
	}
}
