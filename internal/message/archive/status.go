package archive

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Status says whether a workflow's deliveries are remembered for as long as it has asked.
type Status struct {
	Workflow string
	// Promised is the longest retention time (profiler.Remember) that is in force, and Key is the key of the archive's
	// entry that declares it. Without one, they are DefaultTime and "".
	Promised time.Duration
	Key      string

	// Kept is the time, back from now, for which all deliveries are recognised. It grows until it equals Promised.
	Kept time.Duration

	// IDs counts the archived deliveries, and Memory is how many bytes they take.
	IDs, Memory int64

	// Loss is set while deliveries are missing whose promised time is not over.
	Loss Loss
	// Shortage is set, on the master, if the present rate will cause a loss.
	Shortage *Shortage
}

// Status implements [Store].Status. budget is nil on a slave, which does not know the memory of its peers.
func (c *Catalog) Status(now int64, budget *Budget) (all []Status) {
	shortages := c.forecast(now, budget)
	for name, w := range c.workflows {
		s := Status{Workflow: name, Kept: msToDuration(w.keptFor(now)), IDs: w.ids, Memory: w.memory}
		for _, p := range w.promises {
			if p.keepsUntil(now) > now && msToDuration(p.keepTime) > s.Promised {
				s.Promised = msToDuration(p.keepTime)
				s.Key = p.key
			}
		}

		if s.Key == "" {
			s.Promised = DefaultTime
			s.Kept = msToDuration(w.limitByLoss(DefaultTime.Milliseconds(), now))
		}

		s.Shortage = shortages[w]
		if w.breaksPromise(w.newestLoss(), now) {
			s.Loss = w.newestLoss()
		}

		if s.Key != "" || s.IDs > 0 || s.Loss.Cause != "" {
			all = append(all, s)
		}
	}

	slices.SortFunc(all, func(a, b Status) int { return strings.Compare(a.Workflow, b.Workflow) })
	return all
}

// Advice returns a text for the operator if the workflow's deliveries were forgotten before their retention time was
// over, or will be at the present rate. Otherwise it returns "".
func (s Status) Advice() string {
	if fact, remedy := s.AdviceParts(); fact != "" {
		return fact + ": " + remedy
	}
	return ""
}

// AdviceParts returns the two halves of [Status.Advice].
func (s Status) AdviceParts() (fact, remedy string) {
	if s.Loss.Cause == "" && s.Shortage == nil {
		return "", ""
	}

	fact = fmt.Sprintf("the workflow %s is to remember its deliveries for %v, but ", s.Workflow, s.Promised)
	lost := fmt.Sprintf(", and one that is older than %v may run again", s.Kept.Truncate(time.Second))
	raise := "raise failover.cache.max.bytes on " + cmp.Or(s.Loss.Machines, "this machine")
	if f := s.Shortage; f != nil {
		raise = fmt.Sprintf("raise failover.cache.max.bytes to %dM on %s", f.MaxBytes>>20+1, f.Machines)
	}

	switch s.Loss.Cause {
	case "":
		return fact + fmt.Sprintf("at %.1f deliveries a second memory will run out in about %v",
			s.Shortage.Rate, s.Shortage.In.Round(time.Second)), raise
	case NoMemory:
		return fact + "memory ran out" + lost, raise
	case TooManySegments:
		fact += fmt.Sprintf("the archive has reached its limit of %d entries", MaxSegments) + lost
		remedy = "shorten the time, or let fewer messages fail after an effect, because each of those takes an entry"
	case EarlierRelease:
		fact += "a master of release 0.5.0 or earlier has evicted some" + lost
		remedy = "upgrade every machine that can be master"
	default:
		fact += "some were dropped" + lost
		remedy = "see the status of the machine with the newest release"
	}

	if s.Shortage != nil {
		remedy += "; memory will run out too, so " + raise
	}
	return fact, remedy
}
