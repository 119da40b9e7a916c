package stuck

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestExplanationNamesExactlyTenEffectsInDoubt(t *testing.T) {
	for count, wantMore := range map[int]bool{10: false, 11: true} {
		var m Message
		for i := range count {
			m.Effects = append(m.Effects, record.Effect{Name: "ship", ID: fmt.Sprint(i), State: record.EffectBegun})
		}

		text := m.doubtAdvice(Verdict{})

		named := strings.Count(text, "with the key")
		if hasMore := strings.Contains(text, "1 more"); named != 10 || hasMore != wantMore {
			t.Errorf("advice for %d effects = %q, want 10 names, and \"1 more\" = %v", count, text, wantMore)
		}
	}
}

func TestAdviceLinksExactlyTenOverruledCancels(t *testing.T) {
	var all Doubts
	for i := range 11 {
		all.Add(record.Doubt{Key: fmt.Sprintf("o-%02d", i), Overruled: true})
	}

	if len(all.overruled) != 10 || all.overruled[0] != "o-01" {
		t.Errorf("linked messages = %q, want the 10 greatest", all.overruled)
	}
}
