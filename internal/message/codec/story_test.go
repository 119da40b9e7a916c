package codec

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const storyBytes = "\x01\x02\x03\x04\x05\x01a\x02no\x01\x11\x04ship\x017\x01x\x01\x0a\x01p\x00\x00"

func TestStoryBytes(t *testing.T) {
	ship := record.Act{Name: "ship", ID: "7", Outcome: record.Failed, Error: "x", Repeated: true}
	want := record.Story{
		Attempts: []record.Attempt{
			{Number: 2, Began: 3, Ended: 4, Omitted: 5, Instance: "a", Error: "no", Acts: []record.Act{ship}},
		},
		Producers: []record.Act{{Name: "p", Outcome: record.Completed, IsStep: true}},
	}
	if got := EncodeStory(&want); string(got) != storyBytes+"\x04" {
		t.Errorf("the bytes are %q", got)
	}

	// Without that flag, the missing first attempt may have been the longest.
	unflagged := parseStory([]byte(storyBytes + "\x00"))
	if !unflagged.MayLackLongest || string(EncodeStory(&unflagged)) != storyBytes+"\x00" {
		t.Errorf("the story without the flag is %+v, want it to lack the longest attempt for good", unflagged)
	}
	if got := parseStory([]byte(storyBytes + "later")); !reflect.DeepEqual(got, want) {
		t.Errorf("the story is %+v", got)
	}
	for n := range len(storyBytes) {
		if got := parseStory([]byte(storyBytes[:n])); got.Attempts != nil {
			t.Errorf("%d bytes give %+v", n, got)
		}
	}
}

func TestBytesOfAnOperatorsChanges(t *testing.T) {
	const stored = "\x00\x00\x00" + "\x02" + "\x01\xe8\x07\x03" + "\x02\xd0\x0f\x03"
	want := record.Story{Changes: []record.Change{
		{Kind: record.ChangeCancel, At: 1000, After: 3},
		{Kind: record.ChangeRetry, At: 2000, After: 3},
	}}

	if got := EncodeStory(&want); string(got) != stored {
		t.Errorf("the bytes are %q, want %q", got, stored)
	}

	withUnusedFlag := "\x00\x00\x02" + stored[3:]
	for _, b := range []string{stored, withUnusedFlag} {
		if got := parseStory([]byte(b)); !reflect.DeepEqual(got, want) {
			t.Errorf("the story of %q is %+v, want %+v", b, got, want)
		}
	}
}

func FuzzStory(f *testing.F) {
	f.Add([]byte(storyBytes))
	f.Fuzz(func(t *testing.T, b []byte) {
		once := EncodeStory(new(parseStory(b)))
		if twice := EncodeStory(new(parseStory(once))); !bytes.Equal(once, twice) {
			t.Errorf("%q becomes %q", once, twice)
		}

		s := StoryOf(&record.Record{Attempts: 2, EncodedStory: b})
		if s.BeginAttempt(3); len(s.Attempts) > 4 {
			t.Errorf("it keeps %d attempts, want 4 at most", len(s.Attempts))
		}
	})
}
