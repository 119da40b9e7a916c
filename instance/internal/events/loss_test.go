package events

import (
	"path/filepath"
	"strings"
	"testing"
)

// A loss outlasts a restart until it is acknowledged.
func TestLossRecord(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lost")
	r := OpenLossRecord(path)
	if err := r.Clear(); err != nil || r.Text() != "" {
		t.Fatalf("a new record is %q, and clearing it gives %v", r.Text(), err)
	}
	r.Set("entries were lost")
	<-r.disk.Post(func() {})
	r = OpenLossRecord(path)
	if r.Text() != "entries were lost" {
		t.Fatalf("after a restart the record is %q", r.Text())
	}
	if err := r.Clear(); err != nil || r.Text() != "" || OpenLossRecord(path).Text() != "" {
		t.Errorf("the cleared record is %q, after a restart %q: %v", r.Text(), OpenLossRecord(path).Text(), err)
	}
}

// A loss that each start finds again is recorded only once, unless it has a new part.
func TestLossIsSetOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "left")
	for _, start := range []struct{ finds, want string }{
		{"a", "a"}, {"a", ""}, {"b", "b"}, {"a b", "a b"}, {"a", ""}, {"b a", ""},
	} {
		r := OpenLossRecord(path)
		r.SetOnce(start.finds, strings.Fields(start.finds))
		<-r.disk.Post(func() {})
		if got := OpenLossRecord(path).Text(); got != start.want {
			t.Errorf("after finding %q the record is %q, want %q", start.finds, got, start.want)
		}
		if err := r.Clear(); err != nil {
			t.Fatal(err)
		}
	}
}
