package web

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const (
	secret = "of the webhook"
	orders = 5
)

// partner is the bank and the carrier of examples/fastapi.
type partner struct {
	gate sync.RWMutex // answers wait while it is locked
	mu   sync.Mutex   // guards keys
	keys []string     // of all requests
}

func (p *partner) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.keys = append(p.keys, r.Header.Get("Idempotency-Key"))
	p.mu.Unlock()
	p.gate.RLock()
	defer p.gate.RUnlock()
	_, _ = io.WriteString(w, `{"reference":"r-1","at":"2026-01-02T03:04:05Z"}`)
}

// count returns the number of requests whose keys begin with prefix.
func (p *partner) count(prefix string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Count("\n"+strings.Join(p.keys, "\n"), "\n"+prefix)
}

// The master changes twice while the bank is charging orders. A switchover repeats nothing, and a kill loses nothing.
func TestShop(t *testing.T) {
	c, p := newCluster(t, "failover.quorum=2"), new(partner)
	server := httptest.NewServer(p)
	defer server.Close()
	port := fmt.Sprint(c.PingPort(0))
	url := "http://127.0.0.1:" + port
	command, _ := inCopy(t, c, "../../examples/fastapi",
		"-m uvicorn shop:app --workers 2 --timeout-worker-healthcheck 60 --port "+port)
	env := []string{"PARTNER_URL=" + server.URL, "WEBHOOK_SECRET=" + secret}
	for _, name := range []string{"a", "b", "c"} {
		c.Run(lab.Run{Name: name, Command: command, Env: env})
	}
	round := func(name string, charges int, change func(master *lab.Instance, release func())) {
		p.gate.Lock()
		release := sync.OnceFunc(p.gate.Unlock)
		defer release()
		for i := range orders {
			request(t, "PUT", fmt.Sprint(url, "/orders/", name, i), `{"item":"tea","price":"4.20"}`)
		}
		lab.Wait(t, "the charges", patience, func() bool { return p.count("checkout/"+name) == orders })
		change(c.Settled(patience), release)
		c.Settled(patience)
		for i := range orders {
			id := fmt.Sprint(name, i)
			request(t, "POST", url+"/webhooks/payment", `{"event":"e-1","order":"`+id+`","paid":true}`)
			lab.Wait(t, "the parcel of "+id, patience, func() bool {
				return strings.Contains(request(t, "GET", url+"/orders/"+id, ""), "shipped")
			})
			charged, shipped := p.count("checkout/"+id+"/charge#1"), p.count("checkout/"+id+"/ship#1")
			if charged != charges || shipped != 1 {
				t.Errorf("%s has %d charges with its key and %d parcels, want %d and 1", id, charged, shipped, charges)
			}
		}
	}
	round("switchover", 1, func(master *lab.Instance, release func()) {
		master.WaitStatus("slaves in sync", patience, func(s admin.Status) bool { return len(s.Cache.InSync) == 2 })
		answer := make(chan lab.Answer, 1)
		go func() { answer <- c.CLI("switchover", "--no-wait", "--instance", master.Name) }()
		master.WaitStatus("stops", patience, func(s admin.Status) bool { return s.Workload.State == "stopping" })
		for i := range orders { // the server has received no signal yet
			request(t, "GET", fmt.Sprint(url, "/orders/switchover", i), "")
		}
		release()
		if a := <-answer; a.Code != 0 {
			t.Fatalf("the switchover has failed: %+v", a)
		}
	})
	round("kill", 2, func(master *lab.Instance, release func()) {
		master.KillHard()
		release()
	})
}
