package demo

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"
)

// teller prints the demo's running commentary. It writes from its own goroutine, so that a slow
// reader does not delay the demo.
type teller struct {
	colour bool
	lines  chan string
	done   chan struct{}
	broken atomic.Bool // a write has failed
}

// newTeller starts a teller that writes to out. It calls failed at the first write error.
func newTeller(out io.Writer, colour bool, failed func(error)) *teller {
	t := &teller{colour: colour, lines: make(chan string, 4096), done: make(chan struct{})}
	go func() {
		defer close(t.done)
		for line := range t.lines {
			if t.broken.Load() {
				continue
			}
			if _, err := io.WriteString(out, line+"\n"); err != nil {
				t.broken.Store(true)
				failed(err)
			}
		}
	}()
	return t
}

// close waits until all queued lines are written, and stops the teller.
func (t *teller) close() {
	close(t.lines)
	<-t.done
}

// failed reports whether a write has failed, for example because the output pipe was closed.
func (t *teller) failed() bool { return t.broken.Load() }

// tone is the ANSI code for the colour or weight of a line.
type tone string

const (
	plain tone = ""
	quiet tone = "2"
	title tone = "1"
	good  tone = "32"
	bad   tone = "31"
	harm  tone = "33" // for disruptions that the demo causes on purpose
)

func (t *teller) paint(c tone, text string) string {
	if !t.colour || c == plain || text == "" {
		return text
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

// say prints text without a timestamp or an instance name.
func (t *teller) say(c tone, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		t.lines <- t.paint(c, line)
	}
}

// event prints a line with the time at and the instance name who. An empty name is printed as "-".
func (t *teller) event(at time.Duration, who string, c tone, format string, args ...any) {
	if who == "" {
		who = "-"
	}
	t.lines <- fmt.Sprintf("%s  %s  %s", t.paint(quiet, fmt.Sprintf("%6.2fs", at.Seconds())), who, t.paint(c, fmt.Sprintf(format, args...)))
}
