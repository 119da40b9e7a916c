package admin

// A parcel is something that a producer publishes under an id of its own; see [Step].Parcel. Before each publish, the
// program sends a fence, which is a report that is answered only once it is committed. The steps of a message are
// recorded in order, so each parcel would wait for a separate commit. To avoid that, the first fence also stores the
// parcels whose fences are queued behind it. Those fences then only renew the step's permit to publish.

// beginsParcel reports whether st is the fenced start of a producer that publishes under another id than that of its
// message. A line has that id in place of the stamp.
func (st *streamItem) beginsParcel() bool {
	isFencedProducer := st.Fence && st.Kind == StepProducer
	return isFencedProducer && st.Stamp != "" && st.Stamp != st.ID
}

// canEnd reports whether the report st may end the given step of the same message. That is so for an end of a step with
// that name, and for any report about the whole workflow.
func (st *streamItem) canEnd(step *Step) bool {
	return st.Kind == StepWorkflow || (st.Step.Step == step.Step && st.Phase != StepStarted)
}

// parcelGroup lets several publishes of one producer share a commit. The fence of the first publish also stores the ids
// of those that are queued behind it. If that fence is refused, so are the others.
type parcelGroup struct {
	ids []string
	// refusal is the error of the earlier publish's fence. Only the worker of the message uses it.
	refusal error
}

// gatherParcels removes the ids from the queued publishes of the same producer as first, and returns them as a group,
// so that one commit stores them all. It returns nil unless first publishes under an id of its own.
func (s *stepStream) gatherParcels(first *streamItem) *parcelGroup {
	if !first.beginsParcel() {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	group := new(parcelGroup)
	queue := s.queues[first.ID]
	same := first.Step
	for i := 1; i < len(queue) && !queue[i].canEnd(&first.Step); i++ {
		st := &queue[i]
		same.Stamp = st.Stamp
		if st.beginsParcel() && st.Step == same {
			group.ids = append(group.ids, st.Stamp)
			st.Stamp = ""
			st.group = group
		}
	}
	return group
}
