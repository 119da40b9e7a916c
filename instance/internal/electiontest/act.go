package electiontest

import (
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// act performs one line of the scenario.
func (s *sim) act(a Action) error {
	s.logf("-- %s", a)
	if a.Verb != "expect" {
		s.chk.seats.actedAt = s.now
	}
	each := func(f func(*node)) error {
		for _, name := range a.Args {
			for _, n := range s.find(name) {
				f(n)
			}
		}
		return nil
	}
	first := func(f func(*node)) error {
		for _, n := range s.find(a.Args[0]) {
			f(n)
		}
		return nil
	}
	tell := func(in election.Input) error {
		return first(func(n *node) { n.run(func() { n.step(in) }) })
	}
	var d time.Duration
	switch a.Verb {
	case "pause", "freeze", "sleep", "maintenance", "slowdisk":
		var err error
		if d, err = time.ParseDuration(a.Args[1]); err != nil {
			return err
		}
	}
	switch a.Verb {
	case "start":
		return each((*node).start)
	case "amnesia":
		s.chk.lossy = true
		return each(func(n *node) {
			if !n.up {
				n.disk, n.register, n.lost = election.State{}, "", true
				n.kept.voucher, n.dir, n.progress = voucher{}, directory{}, election.Progress{}
				n.start()
			}
		})
	case "corrupt":
		s.chk.lossy = true
		return each(func(n *node) {
			if !n.up {
				n.disk, n.lost = election.State{Unsure: true}, true
				n.start()
			}
		})
	case "backup":
		return each((*node).fromBackup)
	case "wipe":
		return each((*node).wipe)
	case "remove":
		return first(func(n *node) { s.remove(n, len(a.Args) == 1) })
	case "rename":
		return first(func(n *node) { n.rename(a.Args[1], strings.Join(a.Args[2:], " ")) })
	case "clone":
		return first(func(n *node) { n.cloneTo(s.find(a.Args[1])) })
	case "snapshot":
		return each((*node).snapshot)
	case "restore":
		return each((*node).restore)
	case "generation":
		s.generation++
	case "damage":
		return each(func(n *node) {
			if !n.up {
				n.kept.log = wlog{}
				s.chk.damaged = true
			}
		})
	case "crash":
		return each((*node).die)
	case "die":
		return each(func(n *node) { n.die(); s.prove(n) })
	case "prove":
		return first(s.prove)
	case "refuse":
		return first(s.refuse)
	case "stop":
		return each(func(n *node) { n.run(func() { s.chk.stopping(n); n.step(election.Stop{}) }) })
	case "pause", "freeze", "sleep":
		s.chk.warps = s.chk.warps || a.Verb == "freeze"
		return first(func(n *node) { n.pause(d, a.Verb) })
	case "slowdisk":
		return each(func(n *node) { n.diskSlow = d })
	case "nodisk", "disk":
		return each(func(n *node) { n.diskBad = a.Verb == "nodisk" })
	case "nosend", "send":
		return each(func(n *node) { n.sendBad = a.Verb == "nosend" })
	case "store":
		s.store.act(a.Args[0], s.find(strings.Join(a.Args[1:], "")))
	case "reject":
		s.reject(a.Args[0])
	case "cut", "split", "mute", "deafen", "heal":
		s.links(a)
	case "unplug", "plug":
		s.setLinks(a.Args[0], a.Verb == "unplug")
		s.chk.linksMoved()
		_ = first(func(n *node) { n.unplugged = a.Verb == "unplug" })
		return tell(election.Carrier{Up: a.Verb == "plug"})
	case "net":
		return s.net.set(a.Args)
	case "switchover", "request", "abandon":
		var to heartbeat.InstanceID
		if len(a.Args) > 1 {
			for _, n := range s.find(a.Args[1]) {
				to = n.id
			}
		}
		return tell(map[string]election.Input{
			"switchover": election.Handover{To: to, Reason: "scenario", Cause: election.CauseSwitchover},
			"request":    election.Request{To: to},
			"abandon":    election.Abandoned{To: to},
		}[a.Verb])
	case "fence":
		return tell(election.FenceBegan{Name: a.Args[1]})
	case "fenced":
		return tell(election.FenceEnded{Name: a.Args[1]})
	case "drain":
		_ = first(func(n *node) { n.held = true })
		return tell(election.Drain{})
	case "trydrain":
		_ = first(func(n *node) { n.held = true })
		return tell(election.OptionalDrain{})
	case "cancel":
		return tell(election.CancelHandover{})
	case "resume":
		return each(func(n *node) {
			n.claim.at, n.held = 0, false
			n.run(func() { n.step(election.Resume{}) })
		})
	case "promote":
		return tell(election.Promote{Force: true})
	case "forget":
		return tell(election.Forget{Name: a.Args[1]})
	case "maintenance":
		return first(func(n *node) {
			n.run(func() { s.chk.maintained(d); n.step(election.SetMaintenance{For: d, At: uint32(s.now / time.Second)}) })
		})
	case "sick", "well":
		_ = first(func(n *node) { n.claim.at, n.held = 0, a.Verb == "sick" })
		return tell(election.Health{OK: a.Verb == "well"})
	case "calm":
		s.chk.calm()
	case "chaos":
		s.chk.chaos()
	case "expect":
		return s.expect(a)
	}
	return nil
}

// links changes which links are cut.
func (s *sim) links(a Action) {
	defer s.chk.linksMoved()
	set := func(from, to *node, yes bool) {
		if from != to {
			s.cut[from.i][to.i] = yes
		}
	}
	switch a.Verb {
	case "heal":
		if len(a.Args) > 0 {
			s.setLinks(a.Args[0], false)
			break
		}
		for i := range s.cut {
			clear(s.cut[i])
		}
		clear(s.rejected)
	case "mute", "deafen":
		for _, n := range s.find(a.Args[0]) {
			for _, m := range s.nodes {
				if a.Verb == "mute" {
					set(n, m, true)
				} else {
					set(m, n, true)
				}
			}
		}
	case "cut":
		s.setLinks(a.Args[0], true)
	case "split":
		for _, g := range a.Args {
			in := map[*node]bool{}
			for _, n := range s.find(g) {
				in[n] = true
			}
			for _, n := range s.nodes {
				for _, m := range s.nodes {
					if in[n] != in[m] {
						set(n, m, true)
					}
				}
			}
		}
	}
}

// setLinks cuts or heals A>B, A=B, or A alone: from and to all.
func (s *sim) setLinks(text string, cut bool) {
	from, to, oneWay := strings.Cut(text, ">")
	if !oneWay {
		from, to, _ = strings.Cut(text, "=")
	}
	if to == "" {
		to = "all"
	}
	for _, n := range s.find(from) {
		for _, m := range s.find(to) {
			if n == m {
				continue
			}
			s.cut[n.i][m.i] = cut
			if !oneWay {
				s.cut[m.i][n.i] = cut
			}
		}
	}
}

// reject has a firewall refuse a node's connections to another, A>B, and end
// the one there is.
func (s *sim) reject(text string) {
	from, to, _ := strings.Cut(text, ">")
	for _, n := range s.find(from) {
		for _, m := range s.find(to) {
			if n == m {
				continue
			}
			s.rejected[[2]int{n.i, m.i}] = true
			if n.up && n.c.to == m && n.c.open {
				n.run(n.breaks)
			}
		}
	}
}

// prove tells the others that a node is dead, each after a few milliseconds.
// Only the dead are proved dead, unless a rule is to be shown to matter.
func (s *sim) prove(dead *node) {
	if dead.up || dead.boot == 0 {
		return
	}
	s.chk.proved[dead.id] = true

	diedAt := dead.diedAt
	if s.sc.Lacks&LackDeathTime != 0 {
		diedAt = dead.c.fedAt
	}
	for _, n := range s.nodes {
		if n != dead && n.up && !s.cut[dead.i][n.i] {
			notice := election.Died{
				Obituary: heartbeat.Obituary{Instance: dead.id, Secret: dead.secret},
				At:       n.trueToLocal(diedAt),
				LastList: dead.c.lastList,
			}
			arrives := s.now + s.upTo(5*time.Millisecond)
			s.push(item{at: arrives, kind: itemInput, node: n.i, boot: n.boot, input: notice})
		}
	}
}

func (s *sim) refuse(dead *node) {
	for _, n := range s.nodes {
		if n != dead && n.up && !dead.up && !s.cut[dead.i][n.i] {
			s.push(item{at: s.now + s.upTo(5*time.Millisecond), kind: itemInput, node: n.i, boot: n.boot,
				input: election.Refused{Peer: dead.id}})
		}
	}
}
