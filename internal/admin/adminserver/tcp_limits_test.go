package adminserver

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestTCPHeaderLimit(t *testing.T) {
	system.MostlyWaits(t)
	s := serveTCP(t, Config{}, TCP{}, nil)
	for _, header := range []string{"X-Long: " + strings.Repeat("x", maxHeaders+4096), strings.Repeat("X-Many: x\r\n", 4000) + "X: x"} {
		c := s.dial()
		go fmt.Fprintf(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n", header)
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
			t.Errorf("got %v, %v, want 431", resp, err)
		}
		c.Close()
	}
	awaitMetric(t, s, `interlok_ha_admin_connections_dropped_total{cause="no-request"}`, 2)
}

// awaitMetric waits for what the server does after it has hung up.
func awaitMetric(t *testing.T, s *tcpServer, sample string, want float64) {
	t.Helper()
	var got float64
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
		if got = s.metric(sample); got == want {
			return
		}
		time.Sleep(5 * time.Millisecond) // no one tells when
	}
	t.Errorf("%s is %v, want %v", sample, got, want)
}

// Of those who walk through a cache two are at work at once.
func TestWalkersAreFew(t *testing.T) {
	caches := &slowCaches{fakeCaches: newFakeCaches(), let: make(chan struct{}), entered: make(chan struct{}, 16)}
	s := serveTCP(t, Config{Caches: caches}, TCP{Token: token}, nil)
	paths := []string{"/v1/cache/FAILOVER_CACHE", "/v1/in-flight", "/v1/cache/FAILOVER_CACHE?watch=0"}
	codes := make(chan int, len(paths))
	for _, path := range paths {
		go func() {
			r, _ := http.NewRequest("GET", "http://"+s.addr+path, nil) // The URL is valid.
			r.Header.Set("Authorization", "Bearer "+token)
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				codes <- 0
				return
			}
			resp.Body.Close()
			codes <- resp.StatusCode
		}()
	}
	for range maxLists {
		<-caches.entered
	}
	for path, want := range map[string]int{"/v1/cache": 200, "/v1/cache/FAILOVER_CACHE/k": 404, "/v1/status": 200} {
		if resp, _ := s.do("GET", path, "", bearer); resp.StatusCode != want {
			t.Errorf("%s, which does not walk: %d", path, resp.StatusCode)
		}
	}
	if n := len(caches.entered); n > 0 {
		t.Errorf("%d more walk", n)
	}
	close(caches.let)
	for range paths {
		if code := <-codes; code != 200 {
			t.Errorf("a walker got %d", code)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

type slowCaches struct {
	*fakeCaches
	entered, let chan struct{}
}

func (s *slowCaches) List(cache string, q admin.CacheQuery) ([]admin.CacheEntry, error) {
	s.entered <- struct{}{}
	<-s.let
	return s.fakeCaches.List(cache, q)
}
