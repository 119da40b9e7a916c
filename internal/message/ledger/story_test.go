package ledger

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// playStory plays the words of a script, and returns the record. "begin" begins an attempt, and "end=TEXT" ends it with
// an error. NAME begins an effect, and NAME:OUTCOME[=TEXT] ends it. With + it is a producer, and with ~ another step.
func playStory(script string) *record.Record {
	r := &reservation{Record: record.Record{Key: "o", Workflow: "w"}}
	for word := range strings.FieldsSeq(script) {
		word, text, _ := strings.Cut(word, "=")
		name, outcome, ends := strings.Cut(word, ":")
		text = strings.ReplaceAll(text, "_", " ")
		kind := map[byte]string{'+': record.Producer, '~': "service"}[name[0]]

		switch {
		case name == "begin":
			if r.EncodedStory == nil && len(r.Steps) > 0 {
				r.EncodedStory = codec.EncodeStory(new(codec.StoryOf(&r.Record)))
			}
			r.Instance = fmt.Sprint("m", r.Attempts)
			r = reserve(r.Record, &call.Begin{}, 1)
			r.MoveTo(record.StageActive, record.OnDelivery)
		case name == "end":
			r.Open, r.Error = false, text
			r.noteAttemptFailed()
		case name == "refuse":
			r.Open, r.Error = false, text
		case name == "request":
			r.Fingerprint = "f"
		case name == "diverge":
			r.Diverged = true
		case name == "earlier":
			r.Earlier = []string{text}
		case name == "cancel":
			r.MoveTo(record.StageCancelled, record.OnCancel)
			r.Error = "cancelled"
		case name == "retry":
			r.Reopen()
		case name == "forget":
			r.EncodedStory = nil
		case name == "undo":
			undo := codec.NewUndo(text, "")
			undo.Order = r.NextOrder()
			r.Undos = append(r.Undos, undo)
			r.flagFollowed(record.Part{})
		case kind != "" && ends:
			r.endStep(&call.StepEnd{Run: name, Outcome: call.Outcome(outcome), Error: text})
		case kind != "":
			r.beginStep(&call.Step{Name: name[1:], Run: name, Kind: kind})
		case ends:
			r.endEffect(&call.EffectEnd{Name: name, Outcome: call.Outcome(outcome), Error: text})
		default:
			r.beginEffect(&call.Effect{Name: name, Nested: text == "nested"})
		}
	}
	return &r.Record
}

func storyText(s record.Story) string {
	var words []string
	for _, a := range s.Attempts {
		words = append(words, fmt.Sprint("#", a.Number))
		for _, act := range a.Acts {
			if act.Repeated {
				words = append(words, "again")
			}
			words = append(words, strings.TrimRight(act.Name+":"+string(act.Outcome)+"="+act.Error, ":="))
		}
		if a.Error != "" {
			words = append(words, "end="+a.Error)
		}
	}
	return strings.Join(words, " ")
}

func TestStory(t *testing.T) {
	for _, c := range [][2]string{
		{"", ""},
		{"begin a a:completed b begin b b:completed", "#1 a:completed b #2 a:skipped again b:completed"},
		{"begin a a:failed=x a a:completed end=y", "#1 a:failed=x again a:completed end=y"},
		{"begin a a:permanent=x undo=u u begin", "#1 a:permanent=x u #2"},
		{"begin begin undo=u u u:completed begin", "#1 #2 u:completed #3 u:skipped"},
		{"begin a n=nested n:completed a:completed begin", "#1 a:completed n:completed #2 a:skipped"},
		{"begin begin a a:withdrawn b b:unknown", "#1 #2 b"},
		{"begin end=x begin begin begin begin end=y begin", "#1 end=x #4 #5 end=y #6"},
		{"begin a begin a a:failed=x end=y forget begin", "#2 end=y #3"},
		{"begin refuse=stop begin", "#1 end=stop #2"},
		{"begin cancel retry cancel", "#1"},
		{"begin end=x cancel retry", "#1 end=x"},
		{"begin ~s ~s:completed ~t ~t:failed=x end=y", "#1 t:failed=x end=y"},
		{"begin begin ~s ~s:completed a ~a ~a:failed=x", "#1 #2 a"},
		{"begin a a:completed +p +p:completed b begin +p", "#1 a:completed p:completed b #2 a:skipped again p"},
		{"begin +p +p:completed a a:completed end=x", "#1 p:completed a:completed end=x"},
	} {
		if got := storyText(codec.StoryOf(playStory(c[0]))); got != c[1] {
			t.Errorf("%s:\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

func TestFirstAttemptStoresNoStoryUntilItFails(t *testing.T) {
	if r := playStory("begin a a:failed=x +p +p:completed b b:completed"); r.EncodedStory != nil {
		t.Errorf("it stores %q", r.EncodedStory)
	}
}

func TestProducerInsideADeliveryIsRepeated(t *testing.T) {
	for _, c := range [][2]string{
		{"begin +p +p:completed +p +p:completed", "[] p:completed"},
		{"begin +p +p:failed +p", "[p] p:"},
		{"begin +p begin +p +p:failed +p +p:completed", "[p] p:completed"},
		{"begin begin +p +p:failed begin begin begin begin", "[] p:failed"},
		{"begin begin +p +p:completed begin begin begin begin +p", "[p] p:"},
		{"begin ~s begin ~s a +p +p:completed", "[]"},
		{"begin diverge +p", "[p] p:"},
		{"begin earlier=p begin +p", "[p] p:"},
	} {
		r := playStory(c[0])
		got := fmt.Sprint(r.Repeated)
		for _, p := range codec.StoryOf(r).Producers {
			got += " " + p.Name + ":" + string(p.Outcome)
		}
		if got != c[1] {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestCause(t *testing.T) {
	for _, c := range [][2]string{
		{"begin request a a:failed=x b b:completed end=502", "a"},
		{"begin a a:failed=x b b:completed end=own", ""},
		{"begin a a:failed=x end=own", "a"},
		{"begin a a:failed=x b b:failed=y end=x", "a"},
		{"begin request a a:failed=x b b:failed=y end=502", "b"},
		{"begin request a b a:failed=x b:failed=context_canceled end=502", "a"},
		{"begin request a a:failed=x a a:completed end=502", ""},
		{"begin a a:permanent=x undo=u u u:failed=y end=own", "a"},
		{"begin a a:permanent=x undo=u u begin u u:completed end=own", "a"},
		{"begin undo=u u u:failed=y end=own", "u"},
		{"begin request a a:failed=x end=502 begin end=500", ""},
		{"begin a a:permanent=x end=x begin", ""},
		{"begin a a:failed=x end=x cancel", ""},
		{"begin a a:failed=x end=x cancel retry", ""},
	} {
		r := playStory(c[0])
		if got := r.Cause(codec.StoryOf(r)).Name; got != c[1] {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

// eachOf repeats the words n times, with a number in place of each %.
func eachOf(n int, words string) (script string) {
	for i := range n {
		script += " " + strings.ReplaceAll(words, "%", fmt.Sprint(i))
	}
	return script
}

func TestLongAttemptKeepsWhatExplainsMost(t *testing.T) {
	many := eachOf(40, "e% e%:completed")
	for _, c := range []struct {
		script, keeps, omits string
		acts                 int
	}{
		{"begin a a:failed=x" + many + " end=y", "a:failed=x", "e0:", 41},
		{"begin a begin a a:completed" + many, "again a:completed", "e0:", 41},
		{"begin" + many + " begin a a:completed", "a:completed", "e0:", 41},
		{
			"begin begin a" + eachOf(40, "e%") + " a:failed=x" + eachOf(40, "e%:failed=context_canceled"),
			"=x", "e0:", 41,
		},
	} {
		last := new(codec.StoryOf(playStory(c.script))).Last()
		got := storyText(record.Story{Attempts: []record.Attempt{*last}})
		if !strings.Contains(got, c.keeps) || strings.Contains(got, c.omits) || last.Omitted != c.acts-16 {
			t.Errorf("%.40s: got %s, and %d are omitted", c.script, got, last.Omitted)
		}
	}
}

func TestStoryHasABoundedSize(t *testing.T) {
	name, text := strings.Repeat("n", MaxName-2)+"%", strings.Repeat("x", MaxError)
	attempt := " begin" + eachOf(50, "+"+name+" +"+name+":failed="+text) + " end=" + text
	r := playStory(strings.Repeat(attempt, 6))
	if size := len(r.EncodedStory); size > 15<<10 || len(r.Repeated) != record.MaxRepeated {
		t.Errorf("the story has %d bytes, and %d producers are repeated", size, len(r.Repeated))
	}
}

func TestStoryRemembersThatItWasDropped(t *testing.T) {
	next := reserve(record.Record{Attempts: 1, EncodedStory: []byte{}}, &call.Begin{}, 1)
	story := codec.StoryOf(&next.Record)
	if !story.Dropped || len(story.Attempts) != 2 {
		t.Errorf("the story of the next attempt = %+v, want two attempts and the mark of a drop", story)
	}

	got := string(codec.EncodeStory(&record.Story{Dropped: true}))
	if want := "\x00\x00\x01"; got != want {
		t.Errorf("the bytes of the mark = %q, want %q", got, want)
	}
}
