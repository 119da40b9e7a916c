package profile

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// store keeps the newest version of each page in memory, and in a file.
type store struct {
	dir string
	log zerolog.Logger
	// changed receives a value when there is something to save.
	changed chan struct{}

	mu      sync.Mutex // guards the fields below
	shelves [len(scales)]shelf
	// unsaved has the pages whose files are out of date, by their ids. A page that was dropped is nil.
	unsaved map[uint64]*page
}

// shelf has the pages of one scale.
type shelf struct {
	pages []*page // sorted by compareHeaders
	// size is the memory that the pages take, of which their ids take idBytes.
	size, idBytes int
}

// account adds a page to the sizes of the shelf, or subtracts it if sign is -1.
func (f *shelf) account(p *page, sign int) {
	f.size += sign * p.size()
	f.idBytes += sign * p.idBytes
}

// compareHeaders sorts pages by their start. The versions of a page are equal.
func compareHeaders(a, b header) int {
	return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.ID, b.ID))
}

// size returns about how much memory the page takes.
func (p *page) size() int { return cap(p.bytes) + 128 }

// openStore loads the pages in dir, and removes the other files there.
func openStore(dir string, log zerolog.Logger) *store {
	s := &store{dir: dir, changed: make(chan struct{}, 1), unsaved: map[uint64]*page{}}
	s.log = log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Hour})

	files, _ := os.ReadDir(dir) // The folder is missing until something has run.
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		b, _, err := smallfile.Read(path)
		if err != nil {
			continue
		}

		if p := parsePage(b); p != nil && path == s.pathOf(p.ID) && s.add(p) {
			delete(s.unsaved, p.ID)
		} else {
			_ = os.Remove(path) // The next start tries again.
		}
	}
	return s
}

func (s *store) pathOf(id uint64) string { return filepath.Join(s.dir, strconv.FormatUint(id, 16)) }

// horizon returns the start of the oldest pages that are kept. The caller holds s.mu.
func (s *store) horizon(of scale) time.Time {
	limits := scales[of]
	const slack = time.Minute // A request for the whole time that is kept arrives a moment later.
	byAge := time.Now().Add(-limits.kept - slack).Truncate(limits.width)

	// A shelf that is nearly full may have dropped older pages, and would drop them again.
	shelf := &s.shelves[of]
	if shelf.size-shelf.idBytes > limits.room/8*7 && shelf.pages[0].start().After(byAge) {
		return shelf.pages[0].start()
	}
	return byAge
}

// lacks reports whether the store would keep this version of a page, and has no such or newer one.
func (s *store) lacks(h header) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if int(h.Scale) >= len(scales) || h.start().Before(s.horizon(h.Scale)) {
		return false
	}
	shelf := &s.shelves[h.Scale]
	i, isKnown := shelf.search(h)
	return !isKnown || shelf.pages[i].Version < h.Version
}

func (f *shelf) search(h header) (int, bool) {
	return slices.BinarySearchFunc(f.pages, h, func(p *page, h header) int { return compareHeaders(p.header, h) })
}

// add stores a page unless a newer version is there, and then makes room. It reports whether it has kept the page.
func (s *store) add(p *page) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	shelf := &s.shelves[p.Scale]
	switch i, isKnown := shelf.search(p.header); {
	case !isKnown:
		shelf.pages = slices.Insert(shelf.pages, i, p)
	case shelf.pages[i].Version < p.Version:
		shelf.account(shelf.pages[i], -1)
		shelf.pages[i] = p
	default:
		return false
	}
	shelf.account(p, 1)
	s.unsaved[p.ID] = p
	s.makeRoom(p.Scale)

	select {
	case s.changed <- struct{}{}:
	default:
	}
	return s.unsaved[p.ID] != nil
}

// makeRoom drops the pages that are too old. While the others do not fit, it drops the oldest ids, and when none is
// left the oldest pages. The caller holds s.mu.
func (s *store) makeRoom(of scale) {
	for shelf := &s.shelves[of]; len(shelf.pages) > 0; {
		oldest := shelf.pages[0]
		isTooOld := oldest.start().Before(s.horizon(of))
		switch {
		case !isTooOld && shelf.size <= scales[of].room:
			return
		case !isTooOld && shelf.idBytes > 0:
			i := slices.IndexFunc(shelf.pages, func(p *page) bool { return p.idBytes > 0 })
			smaller := shelf.pages[i].withoutIDs()
			shelf.account(shelf.pages[i], -1)
			shelf.account(smaller, 1)
			shelf.pages[i] = smaller
			s.unsaved[smaller.ID] = smaller
		default:
			shelf.pages = slices.Delete(shelf.pages, 0, 1)
			shelf.account(oldest, -1)
			s.unsaved[oldest.ID] = nil
		}
	}
}

// since returns the pages of a scale from the interval with this time on, the oldest first. It also returns that time,
// or a later one if the store does not reach back so far.
func (s *store) since(of scale, at time.Time) ([]*page, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	at = laterOf(at, s.horizon(of))
	shelf := &s.shelves[of]
	first, _ := shelf.search(header{Start: at.Truncate(scales[of].width).Unix()})
	return slices.Clone(shelf.pages[first:]), at
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// all returns the pages of all scales.
func (s *store) all() (all []*page) {
	for of := range scales {
		pages, _ := s.since(scale(of), time.Time{})
		all = append(all, pages...)
	}
	return all
}

// keepSaved writes each change to the disk, until ctx ends.
func (s *store) keepSaved(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
			s.save()
		}
	}
}

// save brings the files up to date. What it cannot write stays unsaved until the next change. Calls must not overlap.
func (s *store) save() {
	s.mu.Lock()
	unsaved := s.unsaved
	s.unsaved = map[uint64]*page{}
	s.mu.Unlock()

	for id, p := range unsaved {
		err := s.write(id, p)
		if err == nil {
			continue
		}
		s.log.Warn().Err(err).Msg("The profile is not saved on this machine; this is logged at most once an hour")

		s.mu.Lock()
		if _, hasChanged := s.unsaved[id]; !hasChanged && p != nil {
			s.unsaved[id] = p
		}
		s.mu.Unlock()
	}
}

// write replaces the file of a page, or removes it if the page is nil.
func (s *store) write(id uint64, p *page) error {
	if p == nil {
		if err := os.Remove(s.pathOf(id)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}

	if err := os.Mkdir(s.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return smallfile.Replace(s.pathOf(id), p.bytes)
}
