package messages

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// acknowledgeOnly acknowledges messages that all have a report. The keys have to be sorted.
func (m *master) acknowledgeOnly(keys ...string) {
	m.t.Helper()
	if cleared, err := m.AcknowledgeMessages(m.t.Context(), keys); err != nil || !slices.Equal(cleared, keys) {
		m.t.Errorf("acknowledge has cleared %q, %v, want %q", cleared, err, keys)
	}
}

func TestAcknowledgeWithIDsLeavesTheOtherReports(t *testing.T) {
	m := newMaster(t)
	for _, group := range []string{"checked", "new"} {
		m.charge(group+"-abandoned", io.EOF)
		m.decline(group + "-declined")
		m.deliver(group+"-loose", func(ctx context.Context) error {
			m.must(m.effect(ctx, "charge", nil))
			_ = m.effect(ctx, "ship", io.EOF)
			return errDeclined
		})
	}
	m.clockOffset = 2 * stuck.StallTime
	m.advice()

	m.acknowledgeOnly("checked-abandoned", "checked-declined", "checked-loose")
	atOnce := fmt.Sprint(m.LooseEnds().Advice, m.DoubtFindings().Advice)
	m.takeOver(2)
	for _, text := range []string{atOnce, m.advice()} {
		wantOrder(t, text, `"new-loose"`, "acknowledge new-loose", `"new-`, "1 of 2 such", "acknowledge new-")
		if strings.Contains(text, "checked-") {
			t.Errorf("the advice is %s, want it without the checked messages", text)
		}
	}

	others := []string{"new-abandoned", "new-declined", "new-loose"}
	m.expectListed(delivery.StateInDoubt, others...)
	if got := slices.Sorted(slices.Values(m.Acknowledge())); !slices.Equal(got, others) {
		t.Errorf("without ids, acknowledge names %q, want %q", got, others)
	}
}

func TestAcknowledgeWithIDsClearsOnlyWhatIsReported(t *testing.T) {
	m := newMaster(t)
	m.decline("declined")
	m.charge("young", io.EOF)

	_, err := m.AcknowledgeMessages(t.Context(), []string{"declined", "mistyped"})
	if admin.KindOf(err) != admin.KindUnknown {
		t.Errorf("an unknown id gives %v, want an error of the kind unknown", err)
	}
	if cleared, err := m.AcknowledgeMessages(t.Context(), []string{"young"}); len(cleared) > 0 || err != nil {
		t.Errorf("a message without a report gives %q, %v, want nothing", cleared, err)
	}

	m.clockOffset = 2 * stuck.StallTime
	m.expectListed(delivery.StateInDoubt, "declined", "young")
}

func TestAcknowledgeWithTheIDOfAnEvictedMessage(t *testing.T) {
	m := newMaster(t, func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 10, Eternal: true}}
	})
	m.decline("evicted")
	for i := range 20 {
		m.charge(fmt.Sprint(i), nil)
	}
	m.expectListed(admin.MessageFailed)

	m.acknowledgeOnly("evicted")
	m.expectNoAdvice("after acknowledge")
}
