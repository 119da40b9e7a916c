package events

import "testing"

// A loss outlasts a restart until it is acknowledged.
func TestLossRecord(t *testing.T) {
	dir := t.TempDir()
	r := OpenLossRecord(dir)
	if err := r.Clear(); err != nil || r.Text() != "" {
		t.Fatalf("a new record is %q, and clearing it gives %v", r.Text(), err)
	}
	r.Set("entries were lost")
	<-r.disk.Post(func() {})
	r = OpenLossRecord(dir)
	if r.Text() != "entries were lost" {
		t.Fatalf("after a restart the record is %q", r.Text())
	}
	if err := r.Clear(); err != nil || r.Text() != "" || OpenLossRecord(dir).Text() != "" {
		t.Errorf("the cleared record is %q, after a restart %q: %v", r.Text(), OpenLossRecord(dir).Text(), err)
	}
}
