package cache

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
)

// BenchmarkDurablePut commits on three disks in one process, so that one profile shows the master and its slaves.
func BenchmarkDurablePut(b *testing.B) {
	for _, writers := range []int{1, 64} {
		b.Run(fmt.Sprint(writers), func(b *testing.B) {
			n, value := durableCluster(b), make([]byte, 200)
			b.ReportAllocs()
			b.ResetTimer()
			var all sync.WaitGroup
			for w := range writers {
				all.Go(func() {
					for i, key := w, name(w); i < b.N; i += writers {
						if err := n.Put(b.Context(), key, value); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func durableCluster(b *testing.B) *Named {
	var all []*instance
	for i := range 3 {
		cfg := Config{Cluster: "bench", Name: fmt.Sprint(i), Bind: netip.MustParseAddrPort("127.0.0.1:0")}
		durableIn(b.TempDir())(&cfg)
		c, err := Open(cfg)
		if err != nil {
			b.Fatal(err)
		}
		var running sync.WaitGroup
		running.Go(func() { _ = c.Run(b.Context()) })
		b.Cleanup(running.Wait)
		all = append(all, &instance{Cache: c})
	}
	m := all[0]
	m.SetVoters(withVoters(all[1:]...))
	if err := m.Promote(m.term(1)); err != nil {
		b.Fatal(err)
	}
	for _, s := range all[1:] {
		s.Follow(m.term(1), m.Addr())
	}
	n, _ := m.Named(DefaultName)
	return n
}
