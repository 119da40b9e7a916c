package cache

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
)

// A log that has all of a file has lost nothing, and one that shares no term with it has lost all.
func TestSalvage(t *testing.T) {
	a := notRun(t, t.TempDir())
	a.promote(1)
	if err := a.named().PutInFlight(t.Context(), "payout", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	a.disk.save(true)
	file := read(t, filepath.Join(a.cfg.Dir, diskName))
	if err := a.named().Remove(t.Context(), "payout"); err != nil {
		t.Fatal(err)
	}
	if lost, _, err := Salvage(bytes.NewReader(file), a.Terms(), a.Pos().N); len(lost) > 0 || err != nil {
		t.Errorf("a whole log has lost %+v, %v", lost, err)
	}
	other := []Term{{Epoch: 1, Master: InstanceID{1}.String(), From: 1}}
	lost, shared, err := Salvage(bytes.NewReader(file), other, 100)
	if len(lost) != 1 || !lost[0].InFlight || lost[0].Existed || shared != 0 || err != nil {
		t.Errorf("another log has lost %+v after record %d, %v", lost, shared, err)
	}
	if _, _, err := Salvage(strings.NewReader("I am no copy of a cache"), nil, 0); err == nil {
		t.Error("any text is a copy")
	}
}
