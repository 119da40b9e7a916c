package ha_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
)

// The requests wait on the old master, because a job holds its hand-over up.
func TestRequestsDuringAHandOver(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stop", "switchover"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			var arrived, calls atomic.Int32
			c := cluster(t, 3, ha.Config{}, func(i *hatest.Instance) {
				i.Mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
					if r.Header.Get("Old-Master") == i.Name {
						arrived.Add(1)
					}
					hops := len(r.Header.Values("Interlok-Ha-Forwarded"))
					i.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
						calls.Add(1)
						fmt.Fprint(w, "more than one hop: ", hops > 1)
					})).ServeHTTP(w, r)
				})
			})
			old, all := c.Master(), c.Instances()
			answers := make(chan string, len(all))
			begun, release := make(chan struct{}), make(chan struct{})
			go func() {
				_ = old.Do(t.Context(), func(context.Context) error { close(begun); <-release; return nil })
			}()
			<-begun
			go func() {
				defer close(release)
				for old.Master() {
					time.Sleep(time.Millisecond)
				}
				for _, i := range all {
					go func() {
						answer, _ := send(t.Context(), i.URL, http.Header{"Old-Master": {old.Name}})
						answers <- answer
					}()
				}
				for int(arrived.Load()) < len(all) && len(answers) == 0 {
					time.Sleep(time.Millisecond)
				}
			}()
			if how == "stop" {
				must(t, old.Close())
			} else {
				c.HandOver()
			}
			for range all {
				if answer := <-answers; !strings.HasPrefix(answer, "200") || !strings.HasSuffix(answer, "false") {
					t.Errorf("the answer is %s", answer)
				}
			}
			if int(calls.Load()) != len(all) {
				t.Errorf("the handler was called %d times for %d requests", calls.Load(), len(all))
			}
		})
	}
}

// A load balancer sends requests until the program shuts its server down.
func TestRequestToASlaveThatHasLeft(t *testing.T) {
	t.Parallel()
	slave := cluster(t, 2, ha.Config{}, func(i *hatest.Instance) {
		i.Mux.Handle("/", i.OnMaster(http.NotFoundHandler()))
	}).Slaves()[0]
	must(t, slave.Close())
	answer, _ := send(t.Context(), slave.URL, http.Header{})
	if !strings.HasPrefix(answer, "404") {
		t.Errorf("the answer is %s", answer)
	}
}

func TestCloseWaitsForForwardedRequests(t *testing.T) {
	t.Parallel()
	c := cluster(t, 3, ha.Config{}, func(i *hatest.Instance) { i.Mux.Handle("/", i.OnMaster(http.NotFoundHandler())) })
	old := c.Master()
	if answer, _ := send(t.Context(), c.Slaves()[0].URL, http.Header{}); !strings.HasPrefix(answer, "404") {
		t.Fatalf("the answer is %s", answer)
	}
	began := time.Now()
	must(t, old.Close())
	if took := time.Since(began); took < time.Second {
		t.Errorf("Close returned after %v, so a late request would meet a closed server", took)
	}
	if answer, _ := send(t.Context(), old.URL, http.Header{}); !strings.HasPrefix(answer, "404") {
		t.Errorf("after Close, the answer is %s", answer)
	}
}
