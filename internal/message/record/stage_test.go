package record

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// move is one arrow of the table of transitions.
type move struct{ on, from, to string }

func listedMoves() (all []move) {
	for _, t := range transitions {
		for _, from := range t.from {
			all = append(all, move{string(t.on), from.String(), t.to.String()})
		}
	}
	return all
}

// wantAll fails the test for each of the wanted moves that a place lacks.
func wantAll(t *testing.T, place string, got, want []move) {
	t.Helper()
	for _, m := range want {
		if !slices.Contains(got, m) {
			t.Errorf("%s lacks %q from %s to %s", place, m.on, m.from, m.to)
		}
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func findAll(pattern, text string) [][]string {
	return regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
}

const reference = "../../../docs/reference/deliver.md"

// A paragraph begins with its event, and shows a move by two queries for the stage of one message.
func TestEachTransitionHasARule(t *testing.T) {
	var shown []move
	for paragraph := range strings.SplitSeq(readText(t, "../ledger/testdata/rules/stages.txt"), "\n\n") {
		on, _, _ := strings.Cut(strings.TrimPrefix(paragraph, "# "), ":")
		before := map[string]string{}
		for _, query := range findAll(`stage '?(\w*).*=> (\S+)`, paragraph) {
			id, stage := query[1], query[2]
			shown = append(shown, move{on, before[id], stage})
			before[id] = stage
		}
	}

	wantAll(t, "stages.txt", shown, listedMoves())
}

func TestManualListsEachTransition(t *testing.T) {
	var printed []move
	for _, row := range findAll(`(?m)^\| \*\*([a-z ]+)\*\* \| (.+?) \| (.+?) \|`, readText(t, reference)) {
		for from := range strings.SplitSeq(row[2], ", ") {
			for to := range strings.SplitSeq(row[3], " or ") {
				printed = append(printed, move{row[1], from, to})
			}
		}
	}

	wantAll(t, "the manual", printed, listedMoves())
	wantAll(t, "the code", listedMoves(), printed)
}

func TestPictureDrawsEachUsualTransition(t *testing.T) {
	var drawn []move
	for _, arrow := range findAll(`(\S+) -[-.]+>\|(.+)\| (\S+)`, readText(t, reference)) {
		for on := range strings.SplitSeq(arrow[2], ", ") {
			drawn = append(drawn, move{on, arrow[1], arrow[3]})
		}
	}

	rare := []Event{OnLateCancel, OnRefusal, OnResume, OnDoneElsewhere, OnReuse, OnSettle}
	isLeftOut := func(m move) bool { return m.from == m.to || slices.Contains(rare, Event(m.on)) }
	wantAll(t, "the picture", drawn, slices.DeleteFunc(listedMoves(), isLeftOut))
	wantAll(t, "the code", listedMoves(), drawn)
}

func TestUnlistedTransitionHappensAndFailsTheCheck(t *testing.T) {
	r := New(Delivery, "o-17", "orders", StageDone)
	r.MoveTo(StageActive, OnRetry)

	err := CheckTransitions()
	if want := `"retry" from done to active`; r.Stage() != StageActive || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the message is %v, and the check returns %v, want it active and %s", r.Stage(), err, want)
	}
}
