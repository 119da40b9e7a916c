package stuck

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestTheStatusOfASecondClusterNamesItInEachCommand(t *testing.T) {
	second := findings.SecondCluster
	all := []admin.Finding{Unclaimed(2, "o-17", true, second)}
	for c := none + 1; int(c) < len(cases); c++ {
		trouble := Trouble{Case: c, Key: "o-17", Workflow: "orders"}
		all = append(all, group{oldest: trouble, count: 2}.finding(second))
	}

	var doubts Doubts
	doubts.Add(record.Doubt{Key: "o-17"})
	doubts.Add(record.Doubt{Key: "o-18"})
	doubts.Add(record.Doubt{Key: "o-19", Overruled: true})

	findings.CheckAimed(t, slices.Concat(all, doubts.Advice(second), sourceExamples(second)))
}

func TestAMessageOfASecondClusterNamesItInEachCommand(t *testing.T) {
	ordered := messageAt("orders/3/4711", record.StageGivenUp)
	ordered.Source = record.Ordered

	refused := messageAt("o-17", record.StageFailed)
	refused.Loose.Refused = true

	for _, m := range []*Message{ordered, refused, messageAt("o-17", record.StageCancelled)} {
		v := Classify(m, exampleTime)
		findings.CheckAimed(t, m.findings(v, "", findings.SecondCluster))
	}
}
