package inspect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/admin"
)

// changesAtOnce is how many messages are changed in parallel, so that they share commits.
const changesAtOnce = 16

// selected is a message that is to be retried or cancelled.
type selected struct {
	ref admin.MessageRef
	// isListed is true if a filter has found the message. Otherwise its parent and turn have to be looked up.
	isListed bool
	parent   string

	turn turn
	rank int // Among the runs with one order key, those with a lower rank are changed first.
}

// batches divides the messages into groups that can be changed in parallel. A run belongs in an earlier group than its
// descendants, because a parent would mistake the cancel of its child for a failure. At one depth, the groups follow
// the ranks.
func (change messageChange) batches(
	ctx context.Context, c *admin.Client, all []selected,
) (groups [][]admin.MessageRef, _ error) {
	if err := lookUpGiven(ctx, c, all); err != nil {
		return nil, err
	}
	change.rank(withOrderKeys(all))

	tree := ancestry{client: c, depths: map[string]int{}}
	byStage := map[[2]int][]admin.MessageRef{}
	for _, m := range all {
		depth := tree.depthBelow(ctx, m.parent)
		if tree.err != nil {
			return nil, tree.err
		}
		stage := [2]int{depth, m.rank}
		byStage[stage] = append(byStage[stage], m.ref)
	}

	compare := func(a, b [2]int) int { return slices.Compare(a[:], b[:]) }
	for _, stage := range slices.SortedFunc(maps.Keys(byStage), compare) {
		groups = slices.AppendSeq(groups, slices.Chunk(byStage[stage], changesAtOnce))
	}
	return groups, nil
}

// lookUpGiven reads the parents and turns of the messages that were given by their ids.
func lookUpGiven(ctx context.Context, c *admin.Client, all []selected) error {
	for batch := range slices.Chunk(all, changesAtOnce) {
		errs := make([]error, len(batch))
		var requests sync.WaitGroup
		for i, s := range batch {
			if s.isListed {
				continue
			}
			requests.Go(func() {
				detail, err := c.Message(ctx, s.ref, true)
				batch[i].parent = detail.Parent
				batch[i].turn = turnOf(detail.Message)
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

// ancestry reads the stored parents of runs from an instance.
type ancestry struct {
	client *admin.Client
	depths map[string]int // These are the results of depthBelow, so that each parent is requested once.
	err    error          // This error has made a result unreliable.
}

// depthBelow returns how many ancestors a child of the run with this key has. The count ends at a run that is done or
// forgotten, because that run reacts to nothing. So the past of a long chain of runs costs no requests.
func (a *ancestry) depthBelow(ctx context.Context, key string) int {
	if depth, isKnown := a.depths[key]; isKnown || key == "" {
		return depth
	}

	a.depths[key] = 0
	if m := a.lookUp(ctx, admin.MessageRef{ID: key}); m.Run && m.State != admin.MessageDone {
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
