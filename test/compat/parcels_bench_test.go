//go:build linux

package compat

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// BenchmarkParallelParcels measures a request that sends 200 fenced mails at once, with a master and a slave that
// commit on disk. The versions take turns, and it reports the median of each.
func BenchmarkParallelParcels(b *testing.B) {
	p := userProgram{name: "wrapped", settings: []string{"failover.quorum=2"}}
	start := func(source, binary string) *trial {
		r := newTrial(b, p, binary, []string{p.build(b, source, binary)})
		r.cluster.Run(lab.Run{Name: "b", Program: []string{binary, "run"}, Set: []string{"failover.candidate=false"}})
		r.start()
		r.instance.WaitStatus("a slave in sync", time.Minute, func(s admin.Status) bool {
			return len(s.Cache.InSync) == 1
		})
		return r
	}
	trials := map[string]*trial{}
	for name, release := range map[string]string{"0.4.0": release040, "0.5.0": release050} {
		binary := programOf(b, release)
		trials[name] = start(sourceOf(b, release), binary)
	}
	trials["today"] = start(must(filepath.Abs("../..")), lab.Binary())

	times := map[string][]time.Duration{}
	for n := 0; b.Loop(); n++ {
		for name, r := range trials {
			headers, began := []string{fmt.Sprint("Message-Id: n-", n)}, time.Now()
			response, err := r.send(b.Context(), "/newsletters?count=200", "", headers)
			if !strings.HasPrefix(response, "200 ") {
				b.Fatalf("%s answers %s, %v", name, response, err)
			}
			times[name] = append(times[name], time.Since(began))
		}
	}
	for name, took := range times {
		slices.Sort(took)
		b.ReportMetric(took[len(took)/2].Seconds()*1000, "ms/"+name)
	}
}
