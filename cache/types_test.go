package cache

import (
	"testing"
	"time"
)

func TestTermsRankByEpochAndThenByTheLowerInstance(t *testing.T) {
	// Each term outranks those before it. A term without an instance is the lowest of its epoch.
	ascending := []Reign{
		{},
		{Epoch: 1},
		{Epoch: 1, Instance: InstanceID{2}},
		{Epoch: 1, Instance: InstanceID{1}},
		{Epoch: 2},
		{Epoch: 2, Instance: InstanceID{3}},
	}

	for i, term := range ascending {
		for j, other := range ascending {
			if got, want := term.Outranks(other), i > j; got != want {
				t.Errorf("%v outranks %v = %v, want %v", term, other, got, want)
			}
		}
	}
}

func TestTextOfADeathNoticeOmitsItsSecret(t *testing.T) {
	id := InstanceID{1}
	for notice, want := range map[Obituary]string{
		{}: "none",
		{Instance: id, Secret: [32]byte{7}, Age: time.Second}: id.String() + " died 1s ago",
	} {
		t.Run(want, func(t *testing.T) {
			if got := notice.String(); got != want {
				t.Errorf("text of the notice = %q, want %q", got, want)
			}
		})
	}
}
