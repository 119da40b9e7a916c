package electiontest

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestSurplusChaos: more voters than the quorum allows, and machines that are replaced.
func TestSurplusChaos(t *testing.T) {
	t.Parallel()
	list := func(names string) (list []Node) {
		for name := range strings.FieldsSeq(names) {
			list = append(list, Node{Name: name, Votes: 1})
		}
		return list
	}
	for _, m := range []Mode{
		{Name: "four for a quorum of 2", Quorum: 2, Nodes: list("a b c d")},
		{Name: "five for a quorum of 2", Quorum: 2, Nodes: list("a b c d e")},
		{Name: "seven for a quorum of 3", Quorum: 3, Nodes: list("a b c d e f g")},
	} {
		t.Run(m.Name, func(t *testing.T) {
			sum := new(total)
			inParallel(t, int(*hours*2+0.999), func(i uint64) *Scenario {
				sc := Chaos(m, i, roundsIn(*hours), Faults{NoCalm: true})
				// The ones that are too many come once the others have settled.
				sc.Actions[0].Args = strings.Fields("a b c d e")[:2*m.Quorum-1]
				sc.Actions = slices.DeleteFunc(sc.Actions, func(a Action) bool { return a.At > 0 && a.At < 40*time.Second })
				sc.Actions = slices.Insert(sc.Actions, 3, Action{At: 20 * time.Second, Verb: "start", Args: []string{"all"}})
				return sc
			}, sum.add)
			t.Log(sum)
		})
	}
}
