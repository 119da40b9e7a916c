package demo

import (
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// The methods in this file print the demo's running commentary. Except for prologue, heading and leaveOut,
// they require the caller to hold p.mu.

func (p *play) prologue(n *network) {
	p.tell.say(plain, fmt.Sprintf(`Three instances, a, b and c, run on this machine's loopback interface. A silent
master is replaced after %g s. The master charges and ships %d orders a second,
with Deliver and Effect (examples/orders/shop/work.go). A sink stands in for the
bank and the carrier: it records each request, and accepts each key once.`,
		(delay*retries).Seconds(), time.Second/pace))
	p.detail("", "the instances use %s", n)
}

func (p *play) heading(number int, text string) {
	p.tell.say(title, "\n"+rule(fmt.Sprintf("%d. %s", number, text)))
}

// leaveOut prints that this operating system does not support a part of the demo, and saves the
// text for the report.
func (p *play) leaveOut(text string) {
	p.tell.say(plain, text)
	p.leftOut = append(p.leftOut, text)
}

// rule returns a heading: the text within a line of dashes.
func rule(text string) string {
	line := "--- " + text + " "
	return line + strings.Repeat("-", max(0, 78-len(line)))
}

// note prints a line about the instance who, with the time since the start of the demo.
func (p *play) note(who string, c tone, format string, args ...any) {
	p.tell.event(boottime.Now()-p.start, who, c, format, args...)
}

// detail is like note, but prints only with Config.Verbose.
func (p *play) detail(who, format string, args ...any) {
	if p.cfg.Verbose {
		p.note(who, quiet, format, args...)
	}
}

// viewed handles an event from an instance's API. It prints important events, and updates the counters of
// promotions and of process stalls.
func (p *play) viewed(i *instance, e admin.Event) {
	switch e.Type {
	case admin.EventPromoted:
		p.reigns++
		p.lastPromotion.name = i.name
		p.lastPromotion.epoch = e.Epoch
		p.lastPromotion.at = boottime.Now()
		after := ""
		if p.outage.at > 0 {
			after = fmt.Sprintf(", %s after %s", seconds(p.lastPromotion.at-p.outage.at), p.outage.name)
		}
		p.note(i.name, good, "is master, epoch %d%s", e.Epoch, after)
	case admin.EventDemoted:
		p.note(i.name, harm, "is no longer master: %s", e.Detail)
	case admin.EventIsolated:
		p.detail(i.name, "receives nothing from the other two any more: it must be cut off")
	case "stalled":
		if !i.frozen {
			p.note(i.name, plain, "did not run for a moment: %s", e.Detail)
			p.stalls++
		}
		i.frozen = false
	case admin.EventConflict, admin.EventClone, admin.EventFault, admin.EventSettingsDiffer, admin.EventCut:
		p.note(i.name, bad, "%s", strings.TrimSpace(e.Type+" "+e.Peer+" "+e.Detail))
	}
}

func (p *play) endedByItself(i *instance) {
	if i.woken && i.cmd.ProcessState.ExitCode() == exitWorkRemains {
		p.note(i.name, plain, "has ended itself as it must, because its work did not stop in time")
		return
	}
	p.note(i.name, bad, "ended by itself")
	p.fatal = fmt.Errorf("instance %s ended by itself", i.name)
}

func (p *play) logged(i *instance, line string) {
	if p.cfg.Verbose {
		p.tell.say(quiet, "            "+i.name+" | "+line)
	}
}

func (p *play) workBegun(k *work) {
	p.detail(k.Instance, "starts its order processor, process %d", k.PID)
	for _, other := range p.world.works {
		if other == k {
			break
		}
		if other.ended > 0 && other.ended <= k.began {
			continue
		}
		switch {
		case p.cast[other.Instance].frozen:
			p.detail(k.Instance, "the order processor of %s is still frozen, in the middle of its work", other.Instance)
		case p.torn:
			p.note(k.Instance, harm, "the order processor of %s has not ended yet: the token protects the sink", other.Instance)
		default:
			p.wrong = append(p.wrong, fmt.Sprintf("the order processor of %s began before that of %s had ended, process %d", k.Instance, other.Instance, other.PID))
			p.note(k.Instance, bad, "%s", p.wrong[len(p.wrong)-1])
		}
	}
}

func (p *play) workEnded(k *work) {
	p.detail(k.Instance, "its order processor has ended, process %d", k.PID)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
