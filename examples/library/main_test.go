package main

import (
	"log"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// lines receives each line of a log.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestNextMasterRepeatsNoChargeAndNoRefund(t *testing.T) {
	system.Test(t)
	logged := make(lines, 100)
	s := shop{ids: make(chan string), log: log.New(logged, "", 0)}
	c := hatest.New(t, 3, ha.Config{Lease: 2 * time.Second, Work: s.work}, nil)
	order := func(id string, want ...string) {
		t.Helper()
		s.ids <- id
		for _, beginning := range want {
			if got := <-logged; !strings.HasPrefix(got, beginning) {
				t.Fatalf("got %q, want %q", got, beginning)
			}
		}
	}
	order("o-1", "charging o-1", "shipping o-1", "o-1 has ended; error: <nil>")
	order("sold-out", "charging sold-out", "refunding sold-out", "sold-out has ended; error: sold out")
	c.HandOver()
	order("o-1", "o-1 has ended; error: <nil>")
	order("sold-out", "sold-out has ended; error: sold out")
}
