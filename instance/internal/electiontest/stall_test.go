package electiontest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// rhythm describes a process that pauses again and again, in a cluster with the given timers.
type rhythm struct {
	delay      time.Duration
	retries    int
	pause, run time.Duration
}

var rhythms = []rhythm{
	{100 * time.Millisecond, 30, 400 * time.Millisecond, 1600 * time.Millisecond},
	{100 * time.Millisecond, 30, 250 * time.Millisecond, 450 * time.Millisecond},
	{100 * time.Millisecond, 30, 2 * time.Second, 500 * time.Millisecond},
	{time.Second, 5, 2500 * time.Millisecond, 4500 * time.Millisecond},
}

func (r rhythm) down() time.Duration { return r.delay * time.Duration(r.retries) }

// bound returns the time by which the pauses may delay an election, see L8 in PROTOCOL.md §7.
func (r rhythm) bound() time.Duration { return 3*(r.pause+r.delay) + 3*r.delay }

// lines returns the actions that halt the node in this rhythm between two times.
func (r rhythm) lines(verb, node string, from, until time.Duration) string {
	var b strings.Builder
	for at := from; at < until; at += r.pause + r.run {
		fmt.Fprintf(&b, "%v %s %s %v\n", at, verb, node, r.pause)
	}
	return b.String()
}

// inOrderOfTime sorts the lines of actions by their times.
func inOrderOfTime(story string) string {
	timeOf := func(line string) time.Duration {
		at, _ := time.ParseDuration(strings.Fields(line)[0]) // Parse reports an invalid time.
		return at
	}
	byTime := func(a, b string) int { return cmp.Compare(timeOf(a), timeOf(b)) }
	return strings.Join(slices.SortedStableFunc(strings.Lines(story), byTime), "")
}

// forEachRhythm plays a story with and without a quorum. Each seed shifts the pauses by another part of their period.
func forEachRhythm(t *testing.T, story func(r rhythm, shift time.Duration) string) {
	for _, settings := range []string{"quorum 0", "quorum 0\ncache sync", "quorum 2\ncache sync\ndurable true"} {
		for _, r := range effort.Every(3, rhythms) {
			seeds := effort.Count(1, 8)
			for seed := range seeds {
				shift := (r.pause + r.run) * time.Duration(seed) / time.Duration(seeds)
				sc := parse("seed %d\ndelay %v\nbarrier %[2]v\nretries %d\n%s\n"+
					"node a position=1\nnode b position=2\nnode w witness\n%s",
					seed+1, r.delay, r.retries, settings, inOrderOfTime(story(r, shift)))

				if report := mustRun(t, sc); len(report.Violations) > 0 {
					t.Errorf("%+v: %v\n%v", r, report.Violations, sc)
					break
				}
			}
		}
	}
}

func TestShortPausesDelayATakeoverByABoundedTime(t *testing.T) {
	t.Parallel()
	forEachRhythm(t, func(r rhythm, shift time.Duration) string {
		// The second lease is the wait of a slave that may have missed records during a pause.
		const crash = 25 * time.Second
		due := crash + 2*r.down() + 3*r.delay + r.bound()
		return fmt.Sprintf("0s start all\n15s expect master a\n%v cut a\n%[1]v crash a\n", crash) +
			fmt.Sprintf("%v expect event promoted 2\n", due) +
			r.lines("pause", "b", 16*time.Second+shift, due)
	})
}

func TestShortPausesDelayAFirstElectionByABoundedTime(t *testing.T) {
	forEachRhythm(t, func(r rhythm, shift time.Duration) string {
		due := r.down() + 3*r.delay + r.bound()
		return fmt.Sprintf("0s start all\n%v expect event promoted 1\n", due) +
			r.lines("pause", "a,b", time.Millisecond+shift, due)
	})
}

// A new wait for a better copy would take another lease, and the next claim could then meet the next pause.
func TestPauseDuringThePullDoesNotBeginTheWaitsAgain(t *testing.T) {
	const settings = "delay 100ms\nretries 30\ncache sync\nbarrier 400ms"
	for at := 22900 * time.Millisecond; at < 23200*time.Millisecond; at += 50 * time.Millisecond {
		play(t, settings, fmt.Sprintf("19s stop c; 20s cut a; 20s crash a; %v pause b 400ms; 25s expect master b", at))
	}
}

// A sleeping node loses the packets that a paused one reads later. It has no witness to relay the master's heartbeats.
func TestSlaveWithShortPausesDoesNotClaimBesideALivingMaster(t *testing.T) {
	t.Parallel()
	for _, verb := range []string{"pause", "sleep"} {
		forEachRhythm(t, func(r rhythm, shift time.Duration) string {
			r.pause = r.down() - time.Millisecond
			return "0s start all\n15s cut b=w\n40s expect master a\n40s expect promotions 1\n40s expect claims 1\n" +
				r.lines(verb, "b", 16*time.Second+shift, 35*time.Second)
		})
	}
}
