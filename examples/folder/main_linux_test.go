package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const (
	rows = 300
	// limit is how many rows the example sends at once.
	limit = 16
	// answered is how many posts the receiver answers before the kill.
	answered = 100
)

// TestMain makes the test's binary the example itself if its first argument says so.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "example" {
		os.Args = os.Args[1:]
		main()
	}
	os.Exit(lab.Main(m, system.Wanted()))
}

// receiver records the posts, and stalls in the middle of the file until the master is killed.
type receiver struct {
	t      *testing.T
	killed chan struct{}

	mu    sync.Mutex // guards the fields below
	posts int
	// keys has the idempotency key of each body.
	keys map[string]string
}

func (r *receiver) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err == nil && r.record(string(body), req.Header.Get("Idempotency-Key")) > answered {
		select {
		case <-r.killed:
		case <-req.Context().Done():
		}
	}
}

func (r *receiver) record(body, key string) (posts int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier, isRepeated := r.keys[body]; isRepeated && earlier != key {
		r.t.Errorf("%s was repeated with the key %s, want %s", body, key, earlier)
	}

	r.keys[body] = key
	r.posts++
	return r.posts
}

func (r *receiver) count() (posts, distinct int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.posts, len(r.keys)
}

func writeFolder(t *testing.T) (dir string) {
	var file strings.Builder
	file.WriteString("item,price\n")
	for i := range rows {
		fmt.Fprintf(&file, "item-%d,9.90\n", i)
	}

	dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "in"), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "in", "day.csv"), []byte(file.String()), 0o666); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestSuccessorContinuesInTheMiddleOfTheFile(t *testing.T) {
	r := &receiver{t: t, killed: make(chan struct{}), keys: map[string]string{}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	dir := writeFolder(t)

	c := lab.New(t, "failover.delay=200", "failover.retries=15")
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, os.Args[0], "example", dir, server.URL)
	}
	lab.Wait(t, "the middle of the file", time.Minute, func() bool {
		posts, _ := r.count()
		return posts >= answered+limit
	})

	c.Settled(time.Minute).KillHard()
	close(r.killed)
	lab.Wait(t, "the file in the folder done", time.Minute, func() bool {
		done, _ := filepath.Glob(filepath.Join(dir, "done", "*", "day.csv"))
		return len(done) == 1
	})

	if posts, distinct := r.count(); distinct != rows || posts > rows+limit {
		t.Errorf("got %d rows in %d posts, want %d rows in at most %d", distinct, posts, rows, rows+limit)
	}
}
