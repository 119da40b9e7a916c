package heartbeat

import (
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// With TraitSections the rest of a packet consists of sections, see PROTOCOL.md §1.5:
//
//	| kind 1 | length 1 | body | …
//
// A reader skips a section of an unknown kind, one that is not complete, and unknown bytes at the end of a body. So
// a later release can add sections and fields without a flag or a trait.
const (
	sectionCopy      = 1
	sectionSeniority = 2
	sectionService   = 3
	sectionProgress  = 4
	sectionFormer    = 5
	sectionMembers   = 6
	sectionLevels    = 7
	sectionProgram   = 8
	sectionWork      = 9
)

const (
	membersSize = 4
	programSize = 4
	workSize    = 16
)

// The section with the levels of the sender's release has these fields, see PROTOCOL.md §4.4:
//
//	| level 1 | oldest accepted level 1 |
const levelsSize = 2

// Copy says what the sender's copy of the cache proves about committed records, see PROTOCOL.md §6.9. It is zero in
// the packets of an instance without a quorum. Its section has these fields:
//
//	| flags 1 | sole: node 4, mark 2 |
type Copy struct {
	Flags CopyFlags
	// Sole names a master that may have committed records which no other machine has. The sender keeps no copy of the
	// cache, and has let its votes count for that master's copy. Sole is zero if there is no such master.
	Sole announce.Machine
}

// CopyFlags are yes-or-no facts about the sender's copy of the cache.
type CopyFlags uint8

// The following constants are the flags of a [Copy].
const (
	CopyCommits CopyFlags = 1 << iota // the sender commits by a quorum of voters; otherwise it sets only CopyRelied
	CopyIntact                        // the sender has lost no record that was committed with the help of its votes
	CopyDurable                       // the sender's votes count only for records that are on its disk
	CopyNone                          // the sender keeps no copy, so it can lend its votes to the master's copy
	CopyBorrow                        // the sender is master, and requests the votes of the voters without a copy
	CopyReturn                        // the sender is master, and returns those votes
	CopyRelied                        // callers may have waited for commits in the sender's asynchronous cache
)

// Has reports whether f contains all flags of g.
func (f CopyFlags) Has(g CopyFlags) bool { return f&g == g }

// Set adds the flags g to f if cond is true.
func (f *CopyFlags) Set(cond bool, g CopyFlags) {
	if cond {
		*f |= g
	}
}

const copySize = 7

func copyFields(w *wire, c *Copy) {
	number(w, &c.Flags)
	w.bytes(c.Sole.Node[:])
	number(w, &c.Sole.Mark)
}

const senioritySize = 13

func seniorityFields(w *wire, s *announce.Seniority) {
	var served uint8
	if s.Served {
		served = 1
	}

	number(w, &served)
	number(w, &s.Since.Epoch)
	number(w, &s.Since.N)

	if w.reads {
		s.Sent = true
		s.Served = served&1 != 0
	}
}

const serviceSize = 4

func serviceFields(w *wire, s *announce.Service) {
	flags := uint8(*s)
	size := s.Size()
	checksum := s.Checksum()
	number(w, &flags, &size)
	number(w, &checksum)

	if w.reads {
		*s = announce.Service(size)<<24 | announce.Service(checksum)<<8 | announce.Service(flags)
	}
}

// Progress lets the peers notice a state directory that has gone back in time, see PROTOCOL.md §6.10. It is zero in
// the packets of an instance without a quorum. Its section has these fields:
//
//	| reached: epoch 8, n 8 | stale 4 | stale 4 |
type Progress struct {
	// Sent is true if the packet has the section.
	Sent bool
	// Reached is the greatest position in the cache's log that the sender has noted in its state directory.
	Reached LogPos
	// Stale names the instances whose state directories have gone back in time, because they now send a smaller
	// position than the sender has seen from them. An entry has the first bytes of an instance id, with the last bit
	// set. An unused entry has zeros.
	Stale [2][4]byte
}

const progressSize = 24

func (s *Progress) fields(w *wire) {
	number(w, &s.Reached.Epoch, &s.Reached.N)
	for i := range s.Stale {
		w.bytes(s.Stale[i][:])
	}

	if w.reads {
		s.Sent = true
	}
}

// sections encodes or decodes the sections at the end of the packet.
func (p *Packet) sections(w *wire) {
	if !w.reads {
		if p.Copy != (Copy{}) {
			w.buf = append(w.buf, sectionCopy, copySize)
			copyFields(w, &p.Copy)
		}

		if p.Seniority.Sent {
			w.buf = append(w.buf, sectionSeniority, senioritySize)
			seniorityFields(w, &p.Seniority)
		}

		if p.Service != 0 {
			w.buf = append(w.buf, sectionService, serviceSize)
			serviceFields(w, &p.Service)
		}

		if p.Progress.Sent {
			w.buf = append(w.buf, sectionProgress, progressSize)
			p.Progress.fields(w)
		}

		if p.Former != [4]byte{} {
			w.buf = append(w.buf, sectionFormer, byte(len(p.Former)))
			w.bytes(p.Former[:])
		}

		if p.Members != 0 {
			w.buf = append(w.buf, sectionMembers, membersSize)
			number(w, &p.Members)
		}

		if p.Levels != (release.Levels{}) {
			w.buf = append(w.buf, sectionLevels, levelsSize)
			number(w, &p.Levels.Level, &p.Levels.Oldest)
		}

		if p.Program != 0 {
			w.buf = append(w.buf, sectionProgram, programSize)
			number(w, &p.Program)
		}

		if p.LastWork != (LogPos{}) {
			w.buf = append(w.buf, sectionWork, workSize)
			number(w, &p.LastWork.Epoch, &p.LastWork.N)
		}
		return
	}

	for len(w.buf) >= 2 && len(w.buf) >= 2+int(w.buf[1]) {
		var kind, length uint8
		number(w, &kind, &length)
		body := wire{reads: true, buf: w.next(int(length))}

		switch {
		case kind == sectionCopy && length >= copySize:
			copyFields(&body, &p.Copy)
		case kind == sectionSeniority && length >= senioritySize:
			seniorityFields(&body, &p.Seniority)
		case kind == sectionService && length >= serviceSize:
			serviceFields(&body, &p.Service)
		case kind == sectionProgress && length >= progressSize:
			p.Progress.fields(&body)
		case kind == sectionFormer && int(length) >= len(p.Former):
			body.bytes(p.Former[:])
		case kind == sectionMembers && length >= membersSize:
			number(&body, &p.Members)
		case kind == sectionLevels && length >= levelsSize:
			number(&body, &p.Levels.Level, &p.Levels.Oldest)
		case kind == sectionProgram && length >= programSize:
			number(&body, &p.Program)
		case kind == sectionWork && length >= workSize:
			number(&body, &p.LastWork.Epoch, &p.LastWork.N)
		}
	}
}
