package heartbeat

import "github.com/interlok-ha/interlok-ha/internal/release"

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
)

const (
	membersSize = 4
	programSize = 4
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
	Sole Machine
}

// Machine identifies a voter by the first bytes of its NodeID and by its mark, as a [Seat] does.
type Machine struct {
	Node [4]byte
	Mark uint16 // the random number of the voter's state directory
}

// Machine returns the id and the mark of the voter in this entry of the list of voters.
func (s Seat) Machine() Machine { return Machine{Node: s.Node, Mark: s.Mark} }

// IsZero reports whether m names no voter.
func (m Machine) IsZero() bool { return m == Machine{} }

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
func (f *CopyFlags) Set(cond bool, g CopyFlags) { set(f, cond, g) }

const copySize = 7

func (c *Copy) fields(w *wire) {
	number(w, &c.Flags)
	w.bytes(c.Sole.Node[:])
	number(w, &c.Sole.Mark)
}

// Seniority says since when the sender has been a voter, see PROTOCOL.md §6.4. It is zero in the packets of an
// instance without a quorum, and of the witness database. Its section has these fields:
//
//	| served 1 | epoch 8 | n 4 |
type Seniority struct {
	// Sent is true if the packet has the section. Such a sender answers a master with its vote even while it is not
	// among the voters, so that the vote is there as soon as the master adds it.
	Sent bool
	// Served is true if the sender has ever been a voter.
	Served bool
	// Since is the version of the list of voters in which the sender became a voter. Those with earlier versions are
	// preferred when the voters are chosen. It is zero if the sender has no such priority.
	Since Version
}

const senioritySize = 13

func (s *Seniority) fields(w *wire) {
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

// Service has facts about the sender's service, see PROTOCOL.md §1.5. The election only carries them. Their section has
// these fields, of which the flags are the lowest byte of a Service:
//
//	| flags 1 | addresses and units 1 | checksum 2 |
//
// The second byte has the number of addresses in its high four bits, and that of units in the low ones. A number above
// 15 is sent as 15.
type Service uint32

// The following constants are the facts about a service.
const (
	ServiceCommand  Service = 1 << iota // as master, the sender runs a command, units or a function
	ServiceCrashes                      // the sender is master, and its service crashes again and again
	ServiceFunction                     // the sender is a Go program, so its work is a function
	ServiceLacking                      // the sender lacks a part of the service that another candidate has
	ServiceListed                       // the sender describes its addresses and units, even if it has none
	ServiceWorkflow                     // the sender is master, and its status has the problem "workflow"
	ServiceInFlight                     // the sender is master, and its status has the problem "in-flight"
	// ServiceRivaled is set by a master if another machine answers for one of its floating addresses, and by a slave if
	// the master does not answer at such an address.
	ServiceRivaled
)

const serviceSize = 4

// ServiceOf describes the floating addresses and units of a candidate by their numbers and a checksum of their names.
func ServiceOf(addresses, units int, checksum uint16) Service {
	return ServiceListed | Service(min(addresses, 15))<<28 | Service(min(units, 15))<<24 | Service(checksum)<<8
}

// Size orders services by the number of their addresses, and then by that of their units.
func (s Service) Size() uint8 { return uint8(s >> 24) }

// Checksum returns the checksum that [ServiceOf] was given.
func (s Service) Checksum() uint16 { return uint16(s >> 8) }

func (s *Service) fields(w *wire) {
	flags := uint8(*s)
	size := s.Size()
	checksum := s.Checksum()
	number(w, &flags, &size)
	number(w, &checksum)

	if w.reads {
		*s = Service(size)<<24 | Service(checksum)<<8 | Service(flags)
	}
}

// Has reports whether s contains all facts of t.
func (s Service) Has(t Service) bool { return s&t == t }

// Set adds the facts t to s if cond is true.
func (s *Service) Set(cond bool, t Service) { set(s, cond, t) }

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
			p.Copy.fields(w)
		}

		if p.Seniority.Sent {
			w.buf = append(w.buf, sectionSeniority, senioritySize)
			p.Seniority.fields(w)
		}

		if p.Service != 0 {
			w.buf = append(w.buf, sectionService, serviceSize)
			p.Service.fields(w)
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
		return
	}

	for len(w.buf) >= 2 && len(w.buf) >= 2+int(w.buf[1]) {
		var kind, length uint8
		number(w, &kind, &length)
		body := wire{reads: true, buf: w.next(int(length))}

		switch {
		case kind == sectionCopy && length >= copySize:
			p.Copy.fields(&body)
		case kind == sectionSeniority && length >= senioritySize:
			p.Seniority.fields(&body)
		case kind == sectionService && length >= serviceSize:
			p.Service.fields(&body)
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
		}
	}
}
