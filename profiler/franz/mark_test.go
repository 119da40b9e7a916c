package franz

import "testing"

func TestOnlyTheMarkOfAFormerTopicVoidsAnOffset(t *testing.T) {
	const former = `interlok-ha 17 "east" 01000000000000000000000000000000 3`
	if got := mark(17, topicState{cluster: "east", id: [16]byte{1}, partitions: 3}); got != former {
		t.Errorf("the mark is %s", got)
	}
	present := topicState{cluster: "east", id: [16]byte{2}, partitions: 3}
	for name, c := range map[string]struct {
		metadata string
		void     bool
	}{
		"a former topic":     {former, true},
		"with a later field": {former + " more", true},
		"this topic":         {mark(17, present), false},
		"an operator":        {"", false},
		"release 0.5.0":      {"shop.orders-5f0c1d7e-0b1a-4c55-9d0e-3a6f1b2c4d5e", false},
		"a changed offset":   {mark(16, topicState{cluster: "east", id: [16]byte{1}}), false},
		"a mirrored cluster": {mark(17, topicState{cluster: "west", id: [16]byte{1}}), false},
		"an upgraded broker": {mark(17, topicState{cluster: "east"}), false},
	} {
		if got := parseStored(17, 0, c.metadata).isOfDeletedTopic(present); got != c.void {
			t.Errorf("%s: the offset is void: %t", name, got)
		}
	}
}

func FuzzParseStored(f *testing.F) {
	f.Add(mark(17, topicState{cluster: "a b", id: [16]byte{1}, partitions: 3}))
	f.Add(`interlok-ha 17 "" 01 3`)
	f.Fuzz(func(t *testing.T, metadata string) {
		s := parseStored(17, 0, metadata)
		if s.at != 17 || parseStored(17, 0, mark(17, s.topic)) != s {
			t.Errorf("%q is read as %+v", metadata, s)
		}
	})
}
