package cache

import (
	"fmt"
	"testing"
	"time"
)

func TestEveryCopyEvictsOldestFirst(t *testing.T) {
	for _, way := range []string{"stream", "snapshot", "disk"} {
		t.Run(way, func(t *testing.T) {
			dir := t.TempDir()
			kept := func(cfg *Config) { messagesApart(cfg); cfg.Dir = dir }
			a, b := start(t, "a", messagesApart), start(t, "b", kept)
			if way == "disk" {
				a = opened(t, func(cfg *Config) { dir = t.TempDir(); kept(cfg) })
			}
			a.promote(1)
			for n := range 20 {
				a.put(fmt.Sprint("m", n), "message")
			}
			a.write("plain", false, "old", "new")
			if way == "disk" {
				a.disk.save(true)
				dir = crashed(t, dir)
				b = opened(t, kept)
			} else {
				if way == "snapshot" {
					b.mu1(func(*replica) { b.copyState = copyDamaged })
				}
				a.lead(1, b)
			}
			b.promote(2)
			b.put("newer", "plain")
			for n := range 20 {
				b.put(fmt.Sprint("later", n), "message")
				if all := b.contents(); all[fmt.Sprint("m", n)] != "" || all["old"] != "" {
					t.Fatalf("after %d evictions it has %v", n+1, all)
				}
			}
		})
	}
}

func TestRetention(t *testing.T) {
	a, b := start(t, "a", messagesApart), start(t, "b", messagesApart)
	a.promote(1)
	a.lead(1, b)
	for n := range 25 { // one message each hour, of which 20 are kept
		a.mu1(func(r *replica) { r.clockOffset += time.Hour.Milliseconds() })
		a.put(fmt.Sprint("m", n), "message")
		a.awaitAck(b)
		for _, i := range []*instance{a, b} {
			s, want := i.Status().Caches[0], time.Duration(min(n, 20))*time.Hour
			if s.Retention.Round(time.Hour) != want || s.Forgets != (n >= 20) {
				t.Fatalf("%s after %d hours: %v, forgets %v; want %v", i.cfg.Name, n, s.Retention, s.Forgets, want)
			}
		}
	}
}
