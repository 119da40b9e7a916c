package failover

import (
	"fmt"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// progressSlot is the on-disk format of the files progress.0 and progress.1, which are written in turn.
type progressSlot struct {
	Counter  uint64
	Progress election.Progress
}

func (s *Store) progressFile(n uint64) string {
	return filepath.Join(s.dir, fmt.Sprintf("progress.%d", n%2))
}

// loadProgress reads the newer of the files progress.0 and progress.1, and returns the zero value if neither can be
// read. If this instance has sent a greater position before, its peers then treat its state directory as an outdated
// copy, and a master admits it again.
func (s *Store) loadProgress() election.Progress {
	var best progressSlot
	for n := range uint64(2) {
		var is progressSlot
		b, _, err := smallfile.Read(s.progressFile(n))
		if err == nil && unpack(b, &is) && is.Counter > best.Counter {
			best = is
		}
	}

	s.progressCounter = best.Counter
	return best.Progress
}

// SaveProgress stores p. When it returns nil, p survives a crash of the machine.
func (s *Store) SaveProgress(p election.Progress) error {
	s.noting.Lock()
	defer s.noting.Unlock()

	next := progressSlot{Counter: s.progressCounter + 1, Progress: p}
	_, err := s.lock.Stat() // fails after Close
	if err == nil {
		err = write(s.progressFile(next.Counter), pack(next))
	}
	if err != nil {
		return fmt.Errorf("cannot save progress: %w", err)
	}

	s.progressCounter = next.Counter
	return nil
}

// progressSaver is a [Saver] that also stores an election.Progress, as [Store] does.
type progressSaver interface {
	SaveProgress(p election.Progress) error
}

// saveProgress writes p, if the Saver can. A failure stops nothing: the election goes on sending the last position
// that was stored, and requests the save again.
func (m *Manager) saveProgress(p election.Progress) {
	saver, ok := m.cfg.Saver.(progressSaver)
	if !ok {
		return
	}

	if err := saver.SaveProgress(p); err != nil {
		m.cfg.Log.Debug().Err(err).Msg("Progress not saved")
		return
	}
	_ = m.Tell(election.ProgressSaved{Progress: p}) // fails only when the manager has ended
}
