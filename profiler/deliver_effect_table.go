package profiler

import (
	"fmt"
	"maps"
	"strings"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// effectName identifies an effect within its message.
type effectName struct {
	name, id string
	// isEach says that the name is that of a call of Each, and not of one of its parts.
	isEach bool
}

// effectTable has the calls of Effect in one attempt, and the outcomes of the effects that must not run again. Undos
// and calls of Each count as effects here. The attempt's mutex guards it.
type effectTable struct {
	// results has the outcomes that the handler may read, from this delivery or from an earlier one.
	results map[effectName]ledger.Result
	// resultBytes is the size of all results of the message, including those that the table does not keep.
	resultBytes int

	// checkpoints has what earlier deliveries have left of each call of Each. That is the outcome of such a call.
	checkpoints map[effectName]*record.Checkpoint

	// called has an entry for each effect that the handler has called. It is true while the effect is being called, and
	// after it has succeeded.
	called map[effectName]bool
	// running counts the calls that have not returned.
	running int
	// permitted counts those of the running calls that the ledger has permitted.
	permitted int
	// indivisible counts the running effects outside of parts whose results embed delivery.Indivisible. It needs no
	// lock.
	indivisible atomic.Int32

	// misfits has the stored results that the handler could not decode.
	misfits map[effectName]error
}

// enter registers that a call begins.
func (t *effectTable) enter(n effectName) {
	if t.called == nil {
		t.called = map[effectName]bool{}
	}
	t.called[n] = true
	t.running++
}

// leave registers that a call returns. Unless it has succeeded, the handler may call the effect again.
func (t *effectTable) leave(n effectName, succeeded bool) {
	t.called[n] = succeeded
	t.running--
}

// forgetCall lets the handler call an effect as if for the first time.
func (t *effectTable) forgetCall(n effectName) { delete(t.called, n) }

// isTaken reports whether an effect is being called, or a call of it has succeeded.
func (t *effectTable) isTaken(n effectName) bool { return t.called[n] }

// wasCalled reports whether the handler has called an effect, with whatever result.
func (t *effectTable) wasCalled(n effectName) bool {
	_, ok := t.called[n]
	return ok
}

// inProgress returns how many calls have not returned.
func (t *effectTable) inProgress() int { return t.running }

// addPermitted changes the count of the effects whose functions are running.
func (t *effectTable) addPermitted(n int) { t.permitted += n }

// hasPermitted reports whether the function of an effect is running.
func (t *effectTable) hasPermitted() bool { return t.permitted > 0 }

// addIndivisible changes the count of the running effects that are indivisible.
func (t *effectTable) addIndivisible(n int32) { t.indivisible.Add(n) }

// hasIndivisible reports whether an indivisible effect is running.
func (t *effectTable) hasIndivisible() bool { return t.indivisible.Load() > 0 }

// noteMisfit records that the stored result of an effect could not be decoded.
func (t *effectTable) noteMisfit(n effectName, m error) {
	if t.misfits == nil {
		t.misfits = map[effectName]error{}
	}
	t.misfits[n] = m
}

// unreadMisfit returns the misfit of an effect that is neither being called nor has succeeded since, or nil.
func (t *effectTable) unreadMisfit() error {
	for n, m := range t.misfits {
		if !t.isTaken(n) {
			return m
		}
	}
	return nil
}

// outcome returns the outcome of an effect that must not run again, or the zero value.
func (t *effectTable) outcome(n effectName) ledger.Result { return t.results[n] }

// hasOutcome reports whether the table has the outcome of an effect.
func (t *effectTable) hasOutcome(n effectName) bool {
	_, ok := t.results[n]
	return ok || t.checkpoints[n] != nil
}

// checkpoint returns what earlier deliveries have left of a call of Each, or nil.
func (t *effectTable) checkpoint(n effectName) *record.Checkpoint { return t.checkpoints[n] }

// rememberCheckpoint keeps what earlier deliveries have left of a call of Each.
func (t *effectTable) rememberCheckpoint(p *record.Checkpoint) {
	if t.checkpoints == nil {
		t.checkpoints = map[effectName]*record.Checkpoint{}
	}
	t.checkpoints[effectName{name: p.Name, isEach: true}] = p
}

// remember keeps the outcome of an effect that must not run again.
func (t *effectTable) remember(r ledger.Result) {
	if t.results == nil {
		t.results = map[effectName]ledger.Result{}
	}
	t.results[effectName{name: r.Name, id: r.ID}] = r
	t.resultBytes += len(r.Value) + len(r.Error)
}

// add counts a new outcome towards the size of the message's results, and remembers it if it may be read again. It
// returns an error if the results would exceed ledger.MaxResults.
func (t *effectTable) add(r ledger.Result, mayBeRead bool) error {
	if size := t.resultBytes + len(r.Value) + len(r.Error); size > ledger.MaxResults {
		return fmt.Errorf("the results of its message would have %d bytes, and the limit is %d; store the data "+
			"elsewhere and return its location, or split the message with profiler.Each", size, ledger.MaxResults)
	}

	if mayBeRead {
		t.remember(r)
	} else {
		t.resultBytes += len(r.Value)
	}
	return nil
}

// room returns how many bytes further results may have.
func (t *effectTable) room() int { return ledger.MaxResults - t.resultBytes }

// exempt takes a remembered result out of the size of the message's results.
func (t *effectTable) exempt(n effectName) { t.resultBytes -= len(t.results[n].Value) }

// unread returns the name of an effect with a stored result that the handler has not read, or else that of such a call
// of Each, or "". Nested effects do not count, because they are skipped together with the effect around them.
func (t *effectTable) unread() (name string) {
	for n, r := range t.results {
		if r.Value != nil && !r.Nested && !t.called[n] {
			name = max(name, n.name)
		}
	}
	if name != "" {
		return name
	}

	for n := range t.checkpoints {
		if !t.called[n] {
			name = max(name, n.name)
		}
	}
	return name
}

// sizeUnder returns the number and the size of the outcomes whose ids begin with prefix. The ids of the effects inside
// one part of Each have a common prefix.
func (t *effectTable) sizeUnder(prefix string) (entries, bytes int) {
	for n, r := range t.results {
		if strings.HasPrefix(n.id, prefix) {
			entries++
			bytes += len(r.Value) + len(r.Error)
		}
	}
	return entries, bytes
}

// forgetUnder removes the outcomes whose ids begin with prefix.
func (t *effectTable) forgetUnder(prefix string) {
	maps.DeleteFunc(t.results, func(n effectName, r ledger.Result) bool {
		belongs := strings.HasPrefix(n.id, prefix)
		if belongs {
			t.resultBytes -= len(r.Value) + len(r.Error)
		}
		return belongs
	})
}
