package notices

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func mustNote(t *testing.T, p *Program, all ...call.Notice) {
	t.Helper()
	for _, n := range all {
		if err := p.Note(n); err != nil {
			t.Fatalf("%+v fails with %v", n, err)
		}
	}
}

func wantSources(t *testing.T, b *Board, want ...string) {
	t.Helper()
	var got []string
	for _, s := range b.Sources() {
		got = append(got, fmt.Sprint(s.Workflow, " ", s.State, " ", time.Since(s.Since)))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the sources are %q, want %q", got, want)
	}
}

func TestLatestReportOfEachConsumerIsKeptByWorkflowAndAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Board
		mustNote(t, b.Open(),
			&call.Source{Consumer: 1, Workflow: "orders", State: call.Waiting},
			&call.Source{Consumer: 1, Workflow: "orders", State: call.Reading},
			&call.Source{Consumer: 2, Workflow: "orders", State: call.Unreadable, Lasted: 5 * time.Second},
			&call.Source{Consumer: 3, Workflow: "mail", State: call.Absent})
		wantSources(t, &b, "mail absent 0s", "orders unreadable 5s", "orders reading 0s")
	})
}

func TestReportEndsWithItsConsumerOrItsProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Board
		mustNote(t, b.Open(),
			&call.Source{Consumer: 1, Workflow: "orders", State: call.Reading},
			&call.Source{Consumer: 2, Workflow: "orders", State: call.Waiting},
			&call.SourceEnd{Consumer: 2},
			&call.FailedFiles{Consumer: 2, Count: 1})

		other := b.Open()
		mustNote(t, other, &call.Source{Consumer: 1, Workflow: "orders", State: call.Absent})
		other.Close()
		wantSources(t, &b, "orders reading 0s")
	})
}

func TestExactly4096ConsumersMayReport(t *testing.T) {
	p := new(Board).Open()
	for consumer := range uint64(4096) {
		mustNote(t, p, &call.Source{Consumer: consumer})
	}

	if err := p.Note(&call.Source{Consumer: 4096}); err == nil {
		t.Error("a further consumer may report, want an error")
	}
	mustNote(t, p, &call.Source{Consumer: 0})
}

func TestExactly500BytesOfASourcesErrorAreKept(t *testing.T) {
	for size, wantWhole := range map[int]bool{500: true, 501: false} {
		var b Board
		text := strings.Repeat("x", size)
		mustNote(t, b.Open(), &call.Source{Error: text})

		if got := b.Sources()[0].Error; (got == text) != wantWhole {
			t.Errorf("%d of %d bytes are kept, want all = %v", len(got), size, wantWhole)
		}
	}
}
