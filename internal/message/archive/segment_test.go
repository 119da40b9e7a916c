package archive

import (
	"slices"
	"strings"
	"testing"
)

func TestDamagedValueIsNoSegment(t *testing.T) {
	overflow := strings.Repeat("\xff", 11)
	for damage, value := range map[string]string{
		"another version":         "\x02" + storedSegment[1:],
		"a time that overflows":   "\x01" + overflow,
		"too long a time":         string(Segment{Keep: MaxTime.Milliseconds() + 1, Workflow: orders}.Encode(nil)),
		"a length that overflows": "\x01\x00" + overflow,
		"no outcome":              "\x01\x00\x06orders",
		"a part of a hash":        storedSegment + "x",
	} {
		if s := Parse([]byte(value)); s.Workflow != nil {
			t.Errorf("a value with %s is the segment %+v", damage, s)
		}
	}
}

func segmentOf(hashes ...Hash) Segment { return Parse(Segment{}.Encode(hashes)) }

func TestIndexComparesMoreThanTheBitsOfItsList(t *testing.T) {
	x := new(Index)
	x.add(1, segmentOf(Hash{0, 0, 1}))
	x.add(2, segmentOf(Hash{0, 0, 2}))
	x.add(3, segmentOf(Hash{0, 0, 1}))
	if got := slices.Collect(x.Candidates(Hash{0, 0, 1})); !slices.Equal(got, []uint32{1, 3}) {
		t.Errorf("the candidates are %v", got)
	}
}

func TestIteratorsStopWhenTheirCallerDoes(t *testing.T) {
	x, s, calls := new(Index), segmentOf(Hash{}, Hash{15: 1}), 0
	x.add(1, s)
	s.All(func(Hash) bool { calls++; return false })
	x.Candidates(Hash{})(func(uint32) bool { calls++; return false })
	if calls != 2 {
		t.Errorf("two iterators have yielded %d values", calls)
	}
}

func TestListOfTheIndexHasLittleSpareRoom(t *testing.T) {
	x, s := new(Index), segmentOf(Hash{})
	for _, change := range []func(uint32, Segment){x.add, x.remove} {
		for n := range uint32(300) {
			change(n, s)
			if list := x.lists[0]; cap(list) > len(list)*3/2+8 {
				t.Fatalf("a list of %d has room for %d", len(list), cap(list))
			}
		}
	}
}
