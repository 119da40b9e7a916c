package witnesstest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/witness"
)

// Driver describes one of this project's drivers to [Conform].
type Driver struct {
	// URL returns the URL of the server for these hosts, which have commas between them. It has no options.
	URL func(hosts string) string
	// Faults make writes wait. Each returns the function that ends it.
	Faults map[string]func() (end func())
	// Works and Refused are options of the URL, as NAME=VALUE.
	Works, Refused []string
	// Restricted makes an account that has an awkward name and lacks rights, and returns its URL.
	Restricted func() string
	// Administer runs what an error message advises.
	Administer func(advice string)
}

// awkward is the name of a cluster that needs quotes in SQL and in a shell.
const awkward = `o'rders $x; "eu"`

// Conform tests what all drivers have in common beyond [Run]: they spare the server, move on to the next host, accept
// or refuse each option, and give advice that works.
func Conform(t *testing.T, s *Server, d Driver) {
	for name, fault := range d.Faults {
		t.Run("two connections at most during "+name, func(t *testing.T) {
			spares(t, newProxy(t, s), d, fault)
		})
	}
	t.Run("two connections at most during a dead network", func(t *testing.T) {
		p := newProxy(t, s)
		spares(t, p, d, p.cut)
	})
	t.Run("a dead host is left for the next", func(t *testing.T) {
		first, second := newProxy(t, s), newProxy(t, s)
		store := Open(t, d.URL(first.addr+","+second.addr), "test")
		_ = Await(t, store, "")
		defer first.cut()()
		if err := try(t, store, 100*time.Millisecond); err == nil {
			t.Fatal("the first host was not in use")
		}
		_ = Await(t, store, "")
	})
	t.Run("options work or are refused by name", func(t *testing.T) {
		url := d.URL(newProxy(t, s).addr) + "?"
		for _, option := range d.Works {
			if err := tryURL(t, url+option); err != nil {
				t.Errorf("%s: %v", option, err)
			}
		}
		for _, option := range d.Refused {
			name, _, _ := strings.Cut(option, "=")
			if err := tryURL(t, url+option); err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s: got %v, want a refusal that names it", option, err)
			}
		}
	})
	t.Run("the advice works", func(t *testing.T) {
		store := Open(t, d.Restricted(), awkward)
		d.Administer(Advice(t, try(t, store, time.Minute)))
		_ = Await(t, store, "")
	})
}

// spares has a client give up again and again during a fault, and counts its connections.
func spares(t *testing.T, p *proxy, d Driver, fault func() (end func())) {
	store := Open(t, d.URL(p.addr), "test")
	_ = Await(t, store, "")
	end := fault()
	failures := 0
	for limit := time.Now().Add(time.Minute); failures < 12 && time.Now().Before(limit); {
		if try(t, store, 100*time.Millisecond) != nil {
			failures++
		}
	}
	most := p.count(0)
	end()
	if most > 2 || failures == 0 {
		t.Errorf("after %d failed requests the server had %d connections of one client", failures, most)
	}
	_ = Await(t, store, "")
}

// Open returns the Store for a URL, and closes it when the test ends.
func Open(t *testing.T, url, cluster string) witness.Store {
	t.Helper()
	store, err := witness.Open(url, cluster)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// try reads and writes once, as `config check` does.
func try(t *testing.T, store witness.Store, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := register.Look(ctx, store)
	return err
}

func tryURL(t *testing.T, url string) error {
	store, err := witness.Open(url, "test")
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }()
	return try(t, store, time.Minute)
}

// Await waits until the store refuses with an error that contains the given text, and returns that error. If the text
// is empty, it waits until the store can be read and written.
func Await(t *testing.T, store witness.Store, refusal string) (err error) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		err = try(t, store, 10*time.Second)
		if refusal == "" && err == nil || refusal != "" && err != nil && strings.Contains(err.Error(), refusal) {
			return err
		}
	}
	t.Fatalf("the last error is %v, want %q", err, refusal)
	return nil
}

// Advice returns the statements or the command with which an error message ends.
func Advice(t *testing.T, err error) string {
	t.Helper()
	const before = "has to run: "
	if err == nil || !strings.Contains(err.Error(), before) {
		t.Fatalf("got %v, want advice", err)
	}
	return err.Error()[strings.LastIndex(err.Error(), before)+len(before):]
}
