package oplog

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// patchOf returns the record that a file stores if value replaces old. It checks that this record yields value again.
func patchOf(t *testing.T, old, value []byte) Record {
	t.Helper()
	q := RunQueue{Enabled: true}
	q.Add(8, value, 5, old)

	other := Record{Op: OpRemove, Key: []byte("other")}
	whole := Record{Op: OpUpdate, Flags: FlagInFlight, WrittenAt: 77, Key: []byte("k"), Value: value}
	records := other.Append(whole.Append(other.Append(nil)))
	written := AppendPatched(nil, records, 7, q.Between(nil, 7, 9))

	var stored Record
	rest, err := stored.Parse(written[other.Size():])
	if err != nil {
		t.Fatal(err)
	}

	read := stored
	if read.IsPatch() {
		patch, err := read.TakePatch()
		if err != nil || patch.Base != 5 {
			t.Fatalf("the patch has the base %d and the error %v, want 5 and none", patch.Base, err)
		}

		pieces, err := patch.Apply(nil, Pieces{old[:100], old[100:]})
		if err != nil {
			t.Fatal(err)
		}
		read.Value = pieces.Append(nil)
	}

	if !bytes.Equal(slices.Concat(written[:other.Size()], read.Append(nil), rest), records) {
		t.Fatal("the records that are read differ from those that were written")
	}
	return stored
}

// Files keep these bytes for ever.
func TestBytesOfAPatch(t *testing.T) {
	old := noise(rand.New(rand.NewPCG(1, 2)), 1034)
	got := patchOf(t, old, slices.Concat([]byte("new"), old[10:], []byte("!")))

	const want = "\x05\x84\x08" + "\x03new\x0a\x80\x08" + "\x01!"
	if got.Flags != 3 || string(got.Value) != want {
		t.Errorf("the patch is %q with the flags %d, want %q and 3", got.Value, got.Flags, want)
	}
}

// applyTo returns the value that the bytes of a patch make of "abcdef".
func applyTo(b []byte) (value []byte, size int, err error) {
	r := Record{Op: OpPut, Flags: flagDelta, Value: b}
	patch, err := r.TakePatch()
	if err != nil {
		return nil, 0, err
	}

	pieces, err := patch.Apply(nil, Pieces{[]byte("abc"), []byte("def")})
	return pieces.Append(nil), patch.Size, err
}

func TestMalformedPatchIsRejected(t *testing.T) {
	if got, _, err := applyTo([]byte("\x01\x04\x01X\x02\x02\x01Y")); string(got) != "XcdY" || err != nil {
		t.Fatalf("a good patch gives %q and %v, want XcdY", got, err)
	}

	for name, patch := range map[string]string{
		"no size":                  "\x01",
		"a size above the limit":   "\x01\xff\xff\x7f\x00",
		"fewer bytes than stated":  "\x01\x05\x01X\x02\x02\x01Y",
		"more bytes than stated":   "\x01\x03\x01X\x02\x02\x01Y",
		"a run above the size":     "\x01\x02\x01X\x02\x02\x00",
		"a run beyond the base":    "\x01\x04\x01X\x05\x02\x01Y",
		"new bytes that are cut":   "\x01\x04\x01X\x02\x02\x02Y",
		"a run without its length": "\x01\x01\x01X\x02",
		"no end":                   "\x01\x03\x01X\x02\x02",
		"too many runs":            "\x01\x00" + string(make([]byte, 3*(maxRuns+1)+1)),
	} {
		if got, _, err := applyTo([]byte(patch)); err == nil {
			t.Errorf("%s: the patch gives %q, want an error", name, got)
		}
	}
}

func FuzzPatch(f *testing.F) {
	f.Add([]byte("\x01\x04\x01X\x02\x02\x01Y"), uint16(300), uint16(20))
	f.Fuzz(func(t *testing.T, b []byte, at, removed uint16) {
		if value, size, err := applyTo(b); err == nil && len(value) != size {
			t.Errorf("the value has %d bytes, and the patch states %d", len(value), size)
		}

		old := append(repeatedItems(20), b...)
		start := min(int(at), len(old))
		end := min(start+int(removed), len(old))
		if value := slices.Concat(b, old[:start], b, old[end:]); len(value) <= MaxValue/2 {
			patchOf(t, old, value)
		}
	})
}
