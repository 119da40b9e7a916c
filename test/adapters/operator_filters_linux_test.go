package adapters

import (
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// This file has the trials with the filters and the retention of NATS.

// recreate replaces the stream by one with other settings.
func (n *stream) recreate(c jetstream.StreamConfig) {
	n.remove()
	n.settings = c
	n.create()
}

// addSubject gives the stream a second subject, which the consumer's filter leaves out.
func (n *stream) addSubject() (other string) {
	other, n.config.FilterSubject = n.s.name+"-refunds", n.s.name
	c := n.CachedInfo().Config
	c.Subjects = append(c.Subjects, other)
	n.check(n.js.UpdateStream(n.s.t.Context(), c))
	return other
}

func (s *trial) awaitSource(what string, is func(notices.Source) bool) {
	s.t.Helper()
	s.await(what, func() bool { return slices.ContainsFunc(s.notices.Sources(), is) })
}

func releaseChangesFilter(s *trial) {
	n := s.broker.(*stream)
	added := n.addSubject()
	s.startReading()
	s.stop()
	n.config.FilterSubject, n.config.FilterSubjects = "", []string{added, s.name}
	s.start()
	s.ship("goes on")
	command := "nats consumer edit " + s.name + " shop --filter " + s.name + " --filter " + added
	s.awaitSource("the advice", func(r notices.Source) bool { return r.Remedy == command })
	if n.info().Config.FilterSubject != s.name {
		s.t.Error("the consumer was changed")
	}
	n.check(n.UpdateConsumer(s.t.Context(), n.config))
	s.awaitSource("its end", func(r notices.Source) bool { return r.State == call.Reading && r.Advice == "" })
	s.wantLogged(command, 1)
}

// The line is cut, so that the consumer cannot return before the order is dropped.
func interestIsLost(s *trial) {
	n := s.broker.(*stream)
	n.recreate(jetstream.StreamConfig{Retention: jetstream.InterestPolicy})
	s.startReading()
	s.ship("before")
	s.line.setCut(true)
	check(s.t, n.DeleteConsumer(s.t.Context(), "shop"))
	n.publish("dropped")
	s.await("the order is dropped", func() bool {
		info, err := n.Info(s.t.Context())
		return err == nil && info.State.Msgs == 0
	})
	s.line.setCut(false)
	s.awaitLog("interest retention workflow=" + s.name + " stream=" + s.name + " consumer=shop first=2 last=2")
}

// shipAmongOthers leaves gaps between the orders, and removes all of it once it is read.
func shipAmongOthers(s *trial, other string) {
	n := s.broker.(*stream)
	s.start()
	for _, order := range []string{"first", "second", "third"} {
		n.check(n.js.Publish(s.t.Context(), other, nil))
		s.ship(order)
	}
	n.expire(6)
	s.stop()
	s.wantLogged("never read", 0)
	s.start()
}

func filterSkipsMessages(s *trial) { shipAmongOthers(s, s.broker.(*stream).addSubject()) }

func mirrorSkipsMessages(s *trial) {
	n, origin := s.broker.(*stream), s.name+"-all"
	n.remove()
	n.check(n.js.CreateStream(s.t.Context(), jetstream.StreamConfig{Name: origin, Subjects: []string{s.name, origin}}))
	n.settings.Mirror = &jetstream.StreamSource{Name: origin, FilterSubject: s.name}
	n.create()
	shipAmongOthers(s, origin)
}

// The trials with a purge have one server, because a replica can learn late of an order or of the purge.
func purgeBehindWholeFilter(s *trial) {
	ownNATS(s, 1, "").config.FilterSubject = s.name
	purgeBehindSlowOrder(s)
	s.awaitLog("first=2 last=2")
}

func purgeBehindPartialFilter(s *trial) {
	ownNATS(s, 1, "").addSubject()
	purgeBehindSlowOrder(s)
	s.awaitLog("first=2 last=2")
}

func messageWaitsForBackOff(s *trial) {
	n := s.broker.(*stream)
	n.config.BackOff = []time.Duration{5 * time.Second, time.Hour}
	s.before("bad", func() error { return errors.New("not now") })
	n.publish("bad")
	s.start()
	s.awaitSource("the cluster has the BackOff", func(r notices.Source) bool { return r.Redelivery > time.Hour })
}
