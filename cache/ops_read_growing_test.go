package cache

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

// growingFile shows its next state after each read, and stays in the last one.
type growingFile struct{ states [][]byte }

func (f *growingFile) ReadAt(b []byte, at int64) (int, error) {
	now := f.states[0]
	if len(f.states) > 1 {
		f.states = f.states[1:]
	}
	return bytes.NewReader(now).ReadAt(b, at)
}

// A reader can see a part of a write that crosses the end of a page.
func TestFrameThatAppearsInPartsIsNoDamage(t *testing.T) {
	whole := frame.New(frame.Live, []byte("some records"))
	for _, preallocated := range []int{0, 100} {
		state := func(written, reads int) [][]byte {
			content := make([]byte, max(written, preallocated))
			copy(content, whole[:written])
			return slices.Repeat([][]byte{content}, reads)
		}
		for part := range len(whole) {
			for before := range 8 {
				for during := range 12 {
					file := growingFile{slices.Concat(state(0, before), state(part, during), state(len(whole), 1))}
					if damaged, _ := classifyUnreadRest(&file, 0, io.EOF); damaged {
						t.Fatalf("damaged after %d reads of nothing, and %d reads of %d bytes", before, during, part)
					}
				}
			}
		}
	}
}
