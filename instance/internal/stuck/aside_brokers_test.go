package stuck

import (
	"strings"
	"testing"
)

func TestKafkaAdviceTakesThePositionOnlyFromADefaultID(t *testing.T) {
	const unknown = "--topic TOPIC:PARTITION --to-offset OFFSET "
	for _, c := range []struct{ id, stamp, want string }{
		{"eu.orders-2/3/4711", "1700000000000", "--topic eu.orders-2:3 --to-offset 4711 "},
		{"invoice/2026/17", "", unknown},
		{"two words/3/4711", "1700000000000", unknown},
	} {
		var m Message
		m.Key = c.id
		m.Stamp = c.stamp
		if got := first.Sprint(m.kafkaRedeliveryText()); !strings.Contains(got, c.want) {
			t.Errorf("the advice for %q is %q, want %q in it", c.id, got, c.want)
		}
	}
}
