package workflows

import "testing"

func TestShortenedListRulesOutNoSignal(t *testing.T) {
	if awaitsOthers([]string{"a", "b", "c", "d", "others"}, "e") || !awaitsOthers([]string{"a"}, "e") {
		t.Error("only a complete list shows that a signal is not awaited")
	}
}
