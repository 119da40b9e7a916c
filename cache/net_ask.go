package cache

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Ask sends a request to all known peers. Each peer replies with the result of its Config.Answer callback. The replies
// arrive in any order, and the channel is closed after the last one.
func (c Internal) Ask(ctx context.Context, q cachetypes.Question) <-chan cachetypes.Answer {
	// For some seconds after a restart, gossip lists both processes of an instance, at one address.
	addrs := map[netip.AddrPort]bool{}
	for _, m := range c.gossip.Members() {
		addrs[m.Addr] = true
	}

	answers := make(chan cachetypes.Answer, len(addrs))
	var asked sync.WaitGroup
	for addr := range addrs {
		asked.Go(func() {
			if answer, err := c.AskAt(ctx, addr, q); err == nil {
				answers <- cachetypes.Answer{From: addr, Body: answer}
			}
		})
	}

	go func() {
		asked.Wait()
		close(answers)
	}()
	return answers
}

// AskAt is like [Internal.Ask] for the one peer at an address, which gossip need not know.
func (c Internal) AskAt(ctx context.Context, addr netip.AddrPort, q cachetypes.Question) ([]byte, error) {
	question := strings.TrimSpace(q.Subject + " " + q.Argument)

	// The peer may have closed an idle connection, so the question is then repeated on a new one. A peer that is silent
	// gets no second try, because the caller would wait twice as long.
	if s := c.idleAskSessions.take(addr); s != nil {
		answer, err := c.awaitAnswer(ctx, s, frame.New(frame.Call, []byte(question)))
		if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return answer, err
		}
	}

	withQuestion := func() hello {
		h := c.newHello(modeAsk, Reign{})
		h.greeting = question
		return h
	}
	s, err := c.dialWith(ctx, addr, withQuestion, dialTimeout)
	if err != nil {
		return nil, err
	}
	return c.awaitAnswer(ctx, s, nil)
}

// awaitAnswer sends a frame with a question, and returns the answer. The frame is nil if the hello had the question.
// Afterwards the session is closed, or kept for the next question if that saves a TLS handshake.
func (c *Cache) awaitAnswer(ctx context.Context, s *session, question []byte) (answer []byte, err error) {
	stop := context.AfterFunc(ctx, func() { _ = s.conn.Close() })
	defer func() {
		if isOpen := stop(); isOpen && err == nil && s.conn.Encrypted() {
			c.idleAskSessions.keep(s, func() { c.guard.Drop(s.conn) })
		} else {
			c.guard.Drop(s.conn)
		}
	}()

	_ = s.conn.SetDeadline(time.Now().Add(dialTimeout))
	if question != nil {
		if _, err := s.conn.Write(question); err != nil {
			return nil, err
		}
	}

	kind, body, err := s.frames.Next()
	if err == nil && kind != frame.Answer {
		return nil, errMalformed
	}
	return bytes.Clone(body), err
}

// idleSessions has the connections that wait for another question. The zero value is empty.
type idleSessions struct {
	mu     sync.Mutex               // guards timers
	timers map[*session]*time.Timer // each timer ends its session
}

// keep adds a session. If nobody takes it within maxIdleTime, it is removed, and end is called.
func (p *idleSessions) keep(s *session, end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.timers == nil {
		p.timers = map[*session]*time.Timer{}
	}
	p.timers[s] = time.AfterFunc(maxIdleTime, func() {
		p.mu.Lock()
		delete(p.timers, s)
		p.mu.Unlock()
		end()
	})
}

// take removes and returns a session with the peer at addr. It returns nil if there is none.
func (p *idleSessions) take(addr netip.AddrPort) *session {
	p.mu.Lock()
	defer p.mu.Unlock()

	for s, timer := range p.timers {
		if s.addr == addr && timer.Stop() {
			delete(p.timers, s)
			return s
		}
	}
	return nil
}
