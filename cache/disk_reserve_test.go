package cache

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// A power cut has left a sector of the last frame unwritten. That is no damage, unless the frame was acknowledged.
func TestTornFrameInReservedRoom(t *testing.T) {
	const acked, unacked, intact, damaged = true, false, true, false
	dir := t.TempDir()
	a := openCache(t, withDefaultMemory, keptBy(dir, commitsOnDisk))
	a.SetVoters(alone())
	a.promote(1)
	a.disk.save(whileRunning)

	// Note where the last frame begins, and what the file "intact" says before that frame is synced.
	start, intactBeforeSync := a.disk.copyFileSize, read(t, filepath.Join(dir, intactFileName))
	if _, err := a.named().Write(t.Context(), "k", bytes.Repeat([]byte("v"), 8*sectorSize), asFinished); err != nil {
		t.Fatal(err)
	}
	a.disk.save(whileRunning)

	nextSector := (start/sectorSize + 1) * sectorSize
	for name, c := range map[string]struct {
		change       func(b []byte)
		acknowledged bool
		intact       bool
	}{
		"first sector":        {func(b []byte) { clear(b[start:nextSector]) }, unacked, intact},
		"a sector within":     {func(b []byte) { clear(b[nextSector : nextSector+sectorSize]) }, unacked, intact},
		"a flipped bit":       {func(b []byte) { b[nextSector]++ }, unacked, damaged},
		"after it was synced": {func(b []byte) { clear(b[start:nextSector]) }, acked, damaged},
	} {
		t.Run(name, func(t *testing.T) {
			after := dirAfterCrash(t, dir)
			b := append(read(t, filepath.Join(after, copyFileName))[:a.disk.copyFileSize],
				make([]byte, maxPreallocation)...)
			c.change(b)
			write(t, filepath.Join(after, copyFileName), b)
			if !c.acknowledged {
				write(t, filepath.Join(after, intactFileName), intactBeforeSync)
			}

			again := openCache(t, withDefaultMemory, keptBy(after, commitsOnDisk))
			if got := again.Integrity().Intact; got != c.intact || again.disk.hasUnloadedEntries == c.intact {
				t.Errorf("intact %v and set aside %v, want intact %v", got, again.disk.hasUnloadedEntries, c.intact)
			}
		})
	}
}

// A commit waits while room is reserved, so the room follows the size of the frames.
func TestReservedRoomFollowsTheFrames(t *testing.T) {
	for size, want := range map[int]int64{10: minPreallocation, 16 << 10: maxPreallocation} {
		t.Run(fmt.Sprint("size=", size), func(t *testing.T) {
			a, commit := openHidingMaster(t, nil)
			a.write(strings.Repeat("v", size), asFinished, "a")
			commit()
			if room := int64(len(read(t, filepath.Join(a.cfg.Dir, copyFileName)))) - a.disk.copyFileSize; room != want {
				t.Errorf("after a value of %d bytes, %d are reserved, want %d", size, room, want)
			}
		})
	}
}
