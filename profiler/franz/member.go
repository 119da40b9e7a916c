package franz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file decides which call of Consume is the group's member with a given InstanceID.

// members maps the brokers, group and InstanceID of each running Consume to its topics.
var members sync.Map

// claimMembership registers this call of Consume as the group's member with its InstanceID. It returns an error if
// another call in this program uses the same id for other topics. Kafka keeps only one member with that id, so the
// topics of one call would never be read. The caller calls leave when it stops consuming.
func (r *reader) claimMembership() (leave func(), _ error) {
	if r.fixed != nil {
		return func() {}, nil
	}

	id := r.client.OptValue(kgo.InstanceID)
	member := fmt.Sprintf("%q %q %q", r.client.OptValue(kgo.SeedBrokers), r.group, id)
	topics, _ := r.client.OptValue(kgo.ConsumeTopics).([]string)
	topics = slices.Sorted(slices.Values(topics))
	other, taken := members.LoadOrStore(member, topics)
	if !taken {
		return func() { members.Delete(member) }, nil
	}

	if others, _ := other.([]string); !slices.Equal(others, topics) {
		return nil, fmt.Errorf("another call reads %q as the member %q of the group %s; pass all topics to one call, "+
			"or give each call a kgo.InstanceID of its own", others, id, r.group)
	}
	return func() {}, nil
}

// noteJoin is called by the client after each join, also if the member has been assigned nothing.
func (r *reader) noteJoin(ctx context.Context, cl *kgo.Client, added map[string][]int32) {
	r.hasJoined.Store(true)
	if r.assigned != nil {
		r.assigned(ctx, cl, added)
	}
}

// groupErrorHook receives the error that has ended a session in the group, before the client joins again.
type groupErrorHook func(error)

func (h groupErrorHook) OnGroupManageError(err error) { h(err) }

// replaceFormerMember handles an error with which the group has refused the client. With kgo.ServerSideBalancer, Kafka
// refuses the InstanceID of a dead master until that member's session expires. replaceFormerMember then removes the
// member, so that the new master can join sooner.
//
// It does nothing if this call of Consume has been a member before. Otherwise two running deployments with the same id
// would evict each other in turns.
func (r *reader) replaceFormerMember(refusal error) {
	if !errors.Is(refusal, kerr.UnreleasedInstanceID) || r.hasJoined.Load() {
		return
	}

	r.mu.Lock() // This waits until connect has set the client.
	client := r.client
	r.mu.Unlock()

	ctx, cancel := context.WithTimeout(client.Context(), commitTimeout)
	defer cancel()
	id, _ := client.OptValue(kgo.InstanceID).(string)
	log := r.workflow.Log.With("group", r.group, "member", id)

	left, err := kadm.NewClient(client).LeaveGroup(ctx, kadm.LeaveGroup(r.group).InstanceIDs(id))
	if err := cmp.Or(err, left.Error()); err != nil {
		log.Warn("franz: the former member could not be removed from the group", "error", err)
		return
	}
	log.Info("franz: the former member was removed from the group")
}
