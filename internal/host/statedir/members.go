package statedir

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// membersFile is the file in the state directory that has a List as JSON.
const membersFile = "members"

// maxEntries limits both the members and the removals. Beyond it the oldest are dropped.
const maxEntries = 256

// Member is a state directory, with the labels that it had at the last contact.
type Member struct {
	ID      announce.Machine `json:"id"`
	Name    string           `json:"name"`
	Addr    netip.AddrPort   `json:"address"`
	Version string           `json:"version,omitempty"`
	Seen    time.Time        `json:"seen"`
	// Replaces is the directory that the machine had before it was installed anew or replaced under the same name.
	Replaces announce.Machine `json:"replaces,omitzero"`
}

// Removal is a member that an operator has declared gone. Its field Seen is the time of the removal.
type Removal struct {
	Member
	Final bool             `json:"final"`
	List  announce.Version `json:"list"`
}

// List has the present members and the removed ones. A List is never changed in place.
type List struct {
	Members  []Member  `json:"members"`
	Removals []Removal `json:"removals,omitempty"`
}

// ReadList returns the list of a state directory. It is empty if the file is missing or damaged.
func ReadList(dir string) List {
	var l List
	if b, _, err := smallfile.Read(filepath.Join(dir, membersFile)); err != nil || json.Unmarshal(b, &l) != nil {
		return List{}
	}
	return l
}

// Write stores the list in a state directory.
func (l List) Write(dir string) error {
	b, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return smallfile.Replace(filepath.Join(dir, membersFile), b)
}

// ends reports whether the removal takes m off the list. A machine that is seen again stays off only if it has the
// very directory that was removed for good.
func (r Removal) ends(m Member) bool {
	isGoneForGood := r.Final && r.ID == m.ID
	isNotSeenSince := r.ID.Node == m.ID.Node && !m.Seen.After(r.Seen)
	return isGoneForGood || isNotSeenSince
}

// isSameMachine reports whether two entries describe one machine. A renamed machine that loses its state has a new id.
func (m Member) isSameMachine(other Member) bool {
	return m.ID.Node == other.ID.Node || (m.Name == other.Name && m.Addr == other.Addr)
}

// Merge returns the union of two lists. A machine that was installed anew under its name replaces its old entry.
func (l List) Merge(other List) (sum List) {
	removals := slices.Concat(l.Removals, other.Removals)
	slices.SortStableFunc(removals, func(a, b Removal) int {
		return cmp.Or(b.Seen.Compare(a.Seen), b.List.Compare(a.List))
	})
	for _, r := range removals {
		i := slices.IndexFunc(sum.Removals, func(s Removal) bool { return s.ID == r.ID })
		if i >= 0 {
			sum.Removals[i].Final = sum.Removals[i].Final || r.Final
		} else if len(sum.Removals) < maxEntries {
			sum.Removals = append(sum.Removals, r)
		}
	}

	members := slices.Concat(l.Members, other.Members)
	slices.SortStableFunc(members, func(a, b Member) int { return b.Seen.Compare(a.Seen) })
	for _, m := range members {
		if slices.ContainsFunc(sum.Removals, func(r Removal) bool { return r.ends(m) }) {
			continue
		}

		switch i := slices.IndexFunc(sum.Members, m.isSameMachine); {
		case i >= 0 && sum.Members[i].ID != m.ID:
			sum.Members[i].Replaces = cmp.Or(sum.Members[i].Replaces, m.ID)
		case i >= 0:
			sum.Members[i].Replaces = cmp.Or(sum.Members[i].Replaces, m.Replaces)
		case len(sum.Members) < maxEntries:
			sum.Members = append(sum.Members, m)
		}
	}

	slices.SortFunc(sum.Members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), slices.Compare(a.ID.Node[:], b.ID.Node[:]))
	})
	return sum
}

// Observe returns the list with members that are in contact now. They replace their entries, and outlast earlier
// removals, even if those were made by a clock that is ahead.
func (l List) Observe(present []Member) List {
	var seen List
	for _, m := range present {
		if old, known := l.Find(m.ID); known {
			m.Version = cmp.Or(m.Version, old.Version)
			m.Seen = later(m.Seen, old.Seen)
		}
		for _, r := range l.Removals {
			if r.ID.Node == m.ID.Node {
				m.Seen = later(m.Seen, r.Seen.Add(time.Millisecond))
			}
		}
		seen.Members = append(seen.Members, m)
	}
	return seen.Merge(l)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Find returns the member with the id of m, whatever its mark is.
func (l List) Find(m announce.Machine) (_ Member, known bool) {
	if i := slices.IndexFunc(l.Members, func(e Member) bool { return e.ID.Node == m.Node }); i >= 0 {
		return l.Members[i], true
	}
	return Member{}, false
}

// Digest is equal for lists with the same members and removals, and never 0. It leaves out the labels, because
// instances may see a peer at different addresses.
func (l List) Digest() uint32 {
	var lines []string
	for _, m := range l.Members {
		lines = append(lines, fmt.Sprint(m.ID.Node, m.Replaces.IsZero()))
	}
	for _, r := range l.Removals {
		lines = append(lines, fmt.Sprint(r.ID, r.Final, r.List))
	}

	slices.Sort(lines)
	h := fnv.New32a()
	_, _ = fmt.Fprint(h, lines) // writing to a hash cannot fail
	return h.Sum32() | 1
}

// Remove returns the list without the given members. kind has the fields Final and List of their removals.
func (l List) Remove(gone []Member, kind Removal, now time.Time) List {
	var news List
	for _, m := range gone {
		kind.Member = m
		kind.Seen = later(now.Round(0), m.Seen)
		news.Removals = append(news.Removals, kind)
	}
	return news.Merge(l)
}
