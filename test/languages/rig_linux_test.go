package languages

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const patience = time.Minute

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == orderCommand {
		if err := deliverInGo(os.Args[2], os.Args[3]); err != nil {
			fmt.Println(err)
		}
		return
	}
	if len(os.Args) == 2 && os.Args[1] == scriptsCommand {
		if err := serveScripts(); err != nil {
			fmt.Println(err)
		}
		return
	}
	os.Exit(lab.Main(m, system.Wanted()))
}

// lease is that of init, which outlasts the pauses of a busy machine.
var lease = []string{"failover.delay=200", "failover.retries=15"}

const longerThanLease = 3500 * time.Millisecond

// startAlone starts a master without a command, and returns its cluster and its socket.
func startAlone(t *testing.T) (_ *lab.Cluster, socket string) {
	c := lab.New(t, lease...)
	c.Start("a").WaitState(admin.StateMaster, patience)
	return c, c.Socket("a")
}

// startThree starts a cluster with a quorum whose service has the variables PARTNER and PORT. It returns the master,
// and the URL for orders.
func startThree(t *testing.T, p *partner, command ...string) (_ *lab.Cluster, master *lab.Instance, url string) {
	c := lab.New(t, append([]string{"failover.quorum=2"}, lease...)...)
	port := system.FreePort(t)
	for _, name := range []string{"a", "b", "c"} {
		env := []string{"PARTNER=" + p.URL, fmt.Sprint("PORT=", port), "no_proxy=*"}
		c.Run(lab.Run{Name: name, Command: command, Env: env})
	}

	master = c.Settled(patience)
	master.WaitStatus("two slaves in sync", patience, func(s admin.Status) bool { return len(s.Cache.InSync) == 2 })
	return c, master, fmt.Sprintf("http://127.0.0.1:%d/orders", port)
}

// partner is the bank, the carrier and the mail server. The body of a call is the order, and for a shipment also the
// receipt.
type partner struct {
	*httptest.Server
	t *testing.T

	mu sync.Mutex // mu guards the fields below.
	// keys has the idempotency key of each call, by its action and its order.
	keys map[[2]string][]string
	// trap is the call whose first try gets no answer. trapped is closed when it has arrived.
	trap    [2]string
	trapped chan struct{}
	// slow is the call that takes longer than the lease.
	slow [2]string
}

func newPartner(t *testing.T) *partner {
	p := &partner{t: t, keys: map[[2]string][]string{}}
	p.Server = httptest.NewServer(p)
	t.Cleanup(p.Close)
	return p
}

func (p *partner) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil { // The service was killed.
		return
	}

	action := strings.TrimPrefix(r.URL.Path, "/")
	order, receipt, _ := strings.Cut(string(body), " ")
	if action == "ship" && receipt != receiptOf(order) {
		p.t.Errorf("%s is shipped for the receipt %q, want %q", order, receipt, receiptOf(order))
	}

	call := [2]string{action, order}
	p.mu.Lock()
	p.keys[call] = append(p.keys[call], r.Header.Get("Idempotency-Key"))
	isTrapped := call == p.trap && len(p.keys[call]) == 1
	if isTrapped {
		close(p.trapped)
	}
	isSlow := call == p.slow
	p.mu.Unlock()

	if isTrapped {
		<-r.Context().Done()
		return
	}
	if isSlow {
		time.Sleep(longerThanLease)
	}
	time.Sleep(20 * time.Millisecond) // A real call takes time, so that a stop meets some in progress.
	_, _ = fmt.Fprint(w, action, `/"`, order)
}

// receiptOf returns the answer to a charge. Its quote has to survive the JSON of each client.
func receiptOf(order string) string { return `charge/"` + order }

// slowCall makes each try of a call take longer than the lease.
func (p *partner) slowCall(action, order string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slow = [2]string{action, order}
}

// trapCall lets the first try of a call hang. It returns a function that waits until that call has arrived.
func (p *partner) trapCall(action, order string) (await func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trap = [2]string{action, order}
	p.trapped = make(chan struct{})

	return func() {
		select {
		case <-p.trapped:
		case <-time.After(patience):
			p.t.Fatalf("the call %s of %s has not arrived", action, order)
		}
	}
}

// repetitions returns the actions of an order that were called twice. It fails unless each action was called once, or
// twice with one key.
func (p *partner) repetitions(order string, actions ...string) (repeated []string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, action := range actions {
		switch keys := p.keys[[2]string{action, order}]; {
		case len(keys) == 2 && keys[0] == keys[1] && keys[0] != "":
			repeated = append(repeated, action)
		case len(keys) != 1:
			p.t.Errorf("%s of %s was called with the keys %q, want one call, or two with one key", action, order, keys)
		}
	}
	return repeated
}

// place sends an order until it is accepted, as the guide asks of a caller, and returns the response.
func place(t *testing.T, url, order, body string) string {
	var last string
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
		request.Header = http.Header{"Account": {"ann"}, "Idempotency-Key": {order}}
		request.Header.Set("Content-Type", "application/json")

		response, err := http.DefaultClient.Do(request)
		if err != nil {
			last = err.Error()
			continue
		}

		text, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		last = string(text)
		if err == nil && response.StatusCode != http.StatusServiceUnavailable {
			return last
		}
	}

	t.Errorf("the order %s was not accepted; the last response was: %s", order, last)
	return ""
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
