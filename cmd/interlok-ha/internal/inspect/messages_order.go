package inspect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// changesAtOnce is how many messages are changed in parallel, so that they share commits.
const changesAtOnce = 16

// selected is a message that is to be retried or cancelled.
type selected struct {
	ref admin.MessageRef
	// isListed is true if a filter has found the message. Otherwise its parent and turn have to be looked up.
	isListed bool
	runKey   string // This is the key in the cache, or "" unless the message is a run.
	parent   string

	turns []turn // These belong to the run and to the descendants that are changed with it.
	rank  int    // Among the runs with one order key, those with a lower rank are changed first.

	hasOrderedChildren bool // This is true if some entries of turns belong to descendants of the run.
}

// describe copies what decides when the message is changed.
func (s *selected) describe(m admin.Message) {
	if m.Run {
		s.runKey = m.Key
	}
	s.parent = m.Parent
	s.addTurn(m)
}

// batches divides the messages into groups that can be changed in parallel. A run belongs in an earlier group than its
// descendants, because a parent would mistake the cancel of its child for a failure. At one depth, the groups follow
// the ranks.
func (change messageChange) batches(
	ctx context.Context, c *adminclient.Client, all []selected,
) (groups [][]admin.MessageRef, _ error) {
	// Finding the turns costs a request for each id, and a list of all stopped runs. Most clusters need neither.
	overview, err := overviewFor(ctx, c, all)
	if err != nil {
		return nil, err
	}
	if err := lookUpGiven(ctx, c, all, overview); err != nil {
		return nil, err
	}

	tree := newAncestry(c, all)
	if overview.HasOrderKeys {
		if err := tree.addTurnsOfChildren(ctx, change.childStates); err != nil {
			return nil, err
		}
	}
	change.rank(withOrderKeys(all))

	byStage := map[[2]int][]admin.MessageRef{}
	for _, m := range all {
		depth := tree.depthBelow(ctx, m.parent)
		if tree.err != nil {
			return nil, tree.err
		}

		// The depth only keeps a run behind its selected ancestors. A run with an order key and without such an
		// ancestor therefore goes by its rank alone. Otherwise a child would follow all later runs that have no parent.
		if len(m.turns) > 0 && tree.topSelected(m.parent) == nil {
			depth = 0
		}
		stage := [2]int{depth, m.rank}
		byStage[stage] = append(byStage[stage], m.ref)
	}

	compare := func(a, b [2]int) int { return slices.Compare(a[:], b[:]) }
	for _, stage := range slices.SortedFunc(maps.Keys(byStage), compare) {
		groups = slices.AppendSeq(groups, slices.Chunk(byStage[stage], changesAtOnce))
	}

	hasOrderedChildren := func(s selected) bool { return s.hasOrderedChildren }
	if slices.ContainsFunc(all, hasOrderedChildren) {
		groups = announceMore(groups)
	}
	return groups, nil
}

// announceMore sets More on all retries but the last, so that the master collects the runs and queues them in their
// original order. Sorting the retries here is not enough, because the retry of a parent resumes all its children. For
// example, the parent A has started the children A1 and A2, and the parent B has started B1 between them. Retrying A
// first gives A1, A2, B1, and retrying B first gives B1, A1, A2.
//
// The retries within a group are sent in parallel. The retry without More has to arrive last, so it gets a final group
// of its own.
func announceMore(groups [][]admin.MessageRef) [][]admin.MessageRef {
	last := groups[len(groups)-1]
	final := last[len(last)-1]
	groups[len(groups)-1] = last[:len(last)-1]

	for _, group := range groups {
		for i := range group {
			group[i].More = true
		}
	}
	return append(groups, []admin.MessageRef{final})
}

// overviewFor returns a page that says whether the cache has order keys, and whether it is a slave's copy. The page is
// empty for a single message, which needs no order.
func overviewFor(ctx context.Context, c *adminclient.Client, all []selected) (admin.MessagePage, error) {
	if len(all) < 2 {
		return admin.MessagePage{}, nil
	}
	return c.Messages(ctx, admin.MessageQuery{Limit: 1})
}

// lookUpGiven reads the parents and turns of the messages that were given by their ids. On a master without order
// keys, it reads only those that can have a parent. It fails if a slave's copy lacks a message, because the master may
// have that message, and would change it out of order.
func lookUpGiven(ctx context.Context, c *adminclient.Client, all []selected, overview admin.MessagePage) error {
	isSlave := overview.Copy != nil

	for batch := range slices.Chunk(all, changesAtOnce) {
		errs := make([]error, len(batch))
		var requests sync.WaitGroup
		for i, s := range batch {
			mayBeChild := strings.Contains(s.ref.ID, "/") // The id of each child has a slash.
			needsLookUp := isSlave || overview.HasOrderKeys || mayBeChild
			if s.isListed || !needsLookUp {
				continue
			}

			requests.Go(func() {
				detail, err := c.Message(ctx, s.ref, true)
				batch[i].describe(detail.Message)
				if isSlave && admin.KindOf(err) == admin.KindUnknown {
					err = notInCopy(s.ref.ID, overview.Copy.Of)
				}
				errs[i] = err
			})
		}
		requests.Wait()

		if err := cmp.Or(slices.DeleteFunc(errs, concernsOneMessage)...); err != nil {
			return err
		}
	}
	return nil
}

// notInCopy returns the refusal of a slave that cannot order several changes, because it lacks the message id.
func notInCopy(id, master string) error {
	return &admin.Error{
		Kind:   admin.KindNotMaster,
		Detail: fmt.Sprintf("nothing was changed, because this slave lacks %q, and cannot order the changes", id),
		Mend:   strings.TrimSpace("check that id, or run it on the master " + master),
	}
}

// ancestry reads the stored parents of runs from an instance.
type ancestry struct {
	client *adminclient.Client
	depths map[string]int // These are the results of depthBelow, so that each parent is requested once.
	err    error          // This error has made a result unreliable.

	parents  map[string]string    // These are the parents of the runs that have been read, by the keys of those runs.
	selected map[string]*selected // These are the selected runs, by their keys.
}

func newAncestry(c *adminclient.Client, all []selected) *ancestry {
	a := &ancestry{client: c, depths: map[string]int{}, parents: map[string]string{}, selected: map[string]*selected{}}
	for i, s := range all {
		if s.runKey != "" {
			a.selected[s.runKey] = &all[i]
		}
	}
	return a
}

// addTurnsOfChildren gives the selected runs the turns of their descendants in these states. The retry of a parent
// retries its children, so the order of the parents decides that of the children.
func (a *ancestry) addTurnsOfChildren(ctx context.Context, states []string) error {
	if len(a.selected) < 2 {
		return nil
	}

	var keyed []admin.Message
	visit := func(m admin.Message) {
		if m.Parent == "" {
			return
		}
		a.parents[m.Key] = m.Parent
		if m.OrderKey != "" {
			keyed = append(keyed, m)
		}
	}
	for _, state := range states {
		q := admin.MessageQuery{State: state, Limit: math.MaxInt}
		if _, err := a.client.WalkMessages(ctx, q, visit); err != nil {
			return err
		}
	}

	for _, m := range keyed {
		if s := a.topSelected(m.Parent); s != nil {
			s.addTurn(m)
			s.hasOrderedChildren = true
		}
	}
	return nil
}

// topSelected returns the highest selected run among the one with this key and its known ancestors, or nil.
func (a *ancestry) topSelected(key string) (top *selected) {
	for left := len(a.parents); key != "" && left >= 0; left-- { // The count ends a cycle in damaged records.
		top = cmp.Or(a.selected[key], top)
		key = a.parents[key]
	}
	return top
}

// depthBelow returns how many ancestors a child of the run with this key has. The count ends at a run that is done or
// forgotten, because that run reacts to nothing. So the past of a long chain of runs costs no requests.
func (a *ancestry) depthBelow(ctx context.Context, key string) int {
	if depth, isKnown := a.depths[key]; isKnown || key == "" {
		return depth
	}

	a.depths[key] = 0
	if m := a.lookUp(ctx, admin.MessageRef{ID: key}); m.Run && m.State != admin.MessageDone {
		a.parents[key] = m.Parent
		a.depths[key] = 1 + a.depthBelow(ctx, m.Parent)
	}
	return a.depths[key]
}

// lookUp returns a message, or the zero value if it cannot be found.
func (a *ancestry) lookUp(ctx context.Context, ref admin.MessageRef) admin.Message {
	detail, err := a.client.Message(ctx, ref, true)
	if err != nil && !concernsOneMessage(err) {
		a.err = err
	}
	return detail.Message
}
