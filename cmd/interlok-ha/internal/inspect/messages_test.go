package inspect

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestRunThatCompensatesIsNotCalledCancelled(t *testing.T) {
	for _, inFlight := range []bool{false, true} {
		if got := cancelOutcome(admin.Message{Run: true, InFlight: inFlight}); (got == "is cancelled") == inFlight {
			t.Errorf("in flight %v: %q", inFlight, got)
		}
	}
}

func TestEmptyListKeepsTheHeadingsThatEveryListHas(t *testing.T) {
	const want = "ID  STATE  WORKFLOW  STEP  AGE\n"
	if got, _ := runMessages(t, admin.MessagePage{}, "table", "ls"); got != want {
		t.Errorf("an empty list is %q, want %q", got, want)
	}
}

func TestListShowsTheTimeSoFarAndTheFailures(t *testing.T) {
	failures := admin.MessageFailures{Count: 9, Interrupted: 2, MayBeMore: true}
	page := admin.MessagePage{Matches: 1, OtherEndings: 3}
	page.Messages = []admin.Message{{ID: "o-1", SoFarUs: 61e6, Failures: failures}}

	table, notes := runMessages(t, page, "table", "ls")
	for _, want := range []string{"SO FAR", "61 s", "9+ (2 interrupted)", "leaves out 3 messages whose try"} {
		if got := table + notes; !strings.Contains(got, want) {
			t.Errorf("the list is %q, want %q in it", got, want)
		}
	}
}

func TestPipeGetsTheFindingsOfAMessage(t *testing.T) {
	remedy := admin.Remedy{Text: "Retry it.", On: "the master", Command: "interlok-ha messages retry o-17"}
	m := admin.MessageDetail{Findings: []admin.Finding{{
		Code:     "unfinished",
		Summary:  "It has failed for good.",
		Remedies: admin.ListOf([]admin.Remedy{remedy}),
	}}}
	instance := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/status" { // The findings are shown even if the status is not available.
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(m)
	}

	got, _ := runAgainst(t, instance, "table", "show", "o-17")
	for _, want := range []string{"[unfinished] It has failed for good.", remedy.Command} {
		if !strings.Contains(got, want) {
			t.Errorf("the output is %q, want %q in it", got, want)
		}
	}
}

// runMessages runs a subcommand of messages against an instance that answers each request with this page.
func runMessages(t *testing.T, p admin.MessagePage, format string, args ...string) (stdout, stderr string) {
	answer := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(p) }
	return runAgainst(t, answer, format, args...)
}

func runAgainst(t *testing.T, instance http.HandlerFunc, format string, args ...string) (stdout, stderr string) {
	stdout, stderr, err := runWith(clientOf(t, instance), format, args...)
	must(t, err)
	return stdout, stderr
}

// clientOf returns a client of an instance that answers until the test ends.
func clientOf(t *testing.T, instance http.HandlerFunc) *adminclient.Client {
	dir := system.SocketDir(t)
	listener, err := net.Listen("unix", filepath.Join(dir, "s"))
	must(t, err)
	s := httptest.NewUnstartedServer(instance)
	must(t, s.Listener.Close())
	s.Listener = listener
	s.Start()
	t.Cleanup(s.Close)
	return adminclient.New(dir + "/s")
}

type clientAction = func(*cobra.Command, *adminclient.Client) error

// connectTo returns an [Inspector].InstanceCommand whose subcommands use this client.
func connectTo(c *adminclient.Client) func(*cobra.Command, clientAction) *cobra.Command {
	return func(cmd *cobra.Command, run clientAction) *cobra.Command {
		cmd.Flags().String("output", "", "")
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return run(cmd, c) }
		return cmd
	}
}

// runWith runs a subcommand of messages with this client.
func runWith(c *adminclient.Client, format string, args ...string) (stdout, stderr string, _ error) {
	var out, notes strings.Builder
	in := Inspector{
		Printer:         &screen.Printer{Out: &out, Err: &notes, Format: format, Getenv: os.Getenv},
		InstanceCommand: connectTo(c),
		Connect:         func(*cobra.Command) (*adminclient.Client, error) { return c, nil },
	}
	cmd := in.MessagesCmd()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(&notes)
	cmd.SilenceUsage = true
	err := cmd.Execute()
	return out.String(), notes.String(), err
}

func TestShellGetsOnlyIDsThatItCannotMisread(t *testing.T) {
	var p admin.MessagePage
	for _, id := range []string{"o-2", "o-1", "o-$(date)", "o-3\n4", "no-5"} {
		p.Messages = append(p.Messages, admin.Message{ID: id})
	}
	for args, want := range map[string]string{
		"show o":       "o-1\no-2\n:4\n",
		"cancel o-1 o": "o-2\n:4\n",
		"show o-1 o":   ":4\n",
	} {
		if got, _ := runMessages(t, p, "table", strings.Fields("__complete "+args)...); got != want {
			t.Errorf("%s: suggestions = %q, want %q", args, got, want)
		}
	}
}

func TestListShowsErrorsAndSaysThatItIsCut(t *testing.T) {
	p := admin.MessagePage{Matches: 150, Messages: make([]admin.Message, 100)}
	p.Messages[0] = admin.Message{ID: "o-1", State: admin.MessageFailed, Error: "declined\nat line 3"}
	p.Messages[1] = admin.Message{ID: "o-2", State: admin.MessageRunning, Error: "outdated"}
	if table, _ := runMessages(t, p, "table", "ls"); !strings.Contains(table, " declined…\n") ||
		strings.Contains(table, "outdated") {
		t.Errorf("got:\n%s", table)
	}
	for args, noted := range map[string]bool{"ls": true, "ls --limit 100": false} {
		var got admin.MessagePage
		stdout, stderr := runMessages(t, p, "json", strings.Fields(args)...)
		must(t, json.Unmarshal([]byte(stdout), &got))
		if !reflect.DeepEqual(got, p) || strings.Contains(stderr, "100 of 150") != noted {
			t.Errorf("%s: %d messages, and the note %q", args, len(got.Messages), stderr)
		}
	}
}

func TestOnlyAMessageOfTheOtherHooksIsToBeBegunAnew(t *testing.T) {
	for _, delivered := range []bool{false, true} {
		if got := todoText(admin.TodoRepeat, delivered); strings.Contains(got, "anew") == delivered {
			t.Errorf("delivered %v: %q", delivered, got)
		}
	}
}

func TestListSaysWhyADeliveryIsStillInFlight(t *testing.T) {
	m := admin.Message{Delivered: true, InFlight: true, State: admin.MessageInFlight, Error: "the carrier is closed"}
	if got := errorText(&m); got != m.Error {
		t.Errorf("the column ERROR has %q", got)
	}
}

func TestOnlyTheListSearchesDeeply(t *testing.T) {
	found := admin.Message{ID: "o-1", Delivered: true, InFlight: true, Step: "refund", Error: "status 502"}
	found.FailedStep, found.StepError = "ship", "refused"
	instance := func(w http.ResponseWriter, r *http.Request) {
		p := admin.MessagePage{CompleteSince: &admin.Time{Time: time.Now()}}
		if r.Method != http.MethodGet {
			t.Errorf("%s changes a message", r.URL)
		} else if r.URL.Query().Has("deep") {
			p.Messages, p.Matches = []admin.Message{found}, 1
		}
		_ = json.NewEncoder(w).Encode(p)
	}
	table, _ := runAgainst(t, instance, "table", "ls", "--search", "refused")
	if !strings.Contains(table, "status 502, after: refused") || strings.Contains(table, "refund") {
		t.Errorf("got:\n%s", table)
	}
	for args, want := range map[string]string{
		"ls": "reaches back to",
		"cancel --state in-flight --search refused": "finds 1 more",
	} {
		if _, note := runAgainst(t, instance, "json", strings.Fields(args)...); !strings.Contains(note, want) {
			t.Errorf("%s has the note %q", args, note)
		}
	}
}

func TestCancelNamesTheEffectsThatMayHaveHappened(t *testing.T) {
	cancelled := admin.Message{ID: "o-1", EffectsInDoubt: &[]admin.MessageEffect{{Name: "ship", Key: "k-1"}}}
	answer := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(cancelled) }

	got, _ := runAgainst(t, answer, "table", "cancel", "o-1")
	want := "o-1 is cancelled\n  the effect \"ship\" with the key k-1 may have happened"
	if !strings.HasPrefix(got, want) {
		t.Errorf("cancel prints %q, want it to begin with %q", got, want)
	}
}

func TestMessagesInDoubtAreChangedOnlyByTheirIDs(t *testing.T) {
	for _, name := range []string{"cancel", "retry"} {
		q := messageFilter{MessageQuery: admin.MessageQuery{State: "in-doubt"}}
		err := q.checkSelection(&cobra.Command{Use: name}, nil)
		if err == nil || !strings.Contains(err.Error(), name+" takes only ids") {
			t.Errorf("%s --state in-doubt returns %v, want an error that asks for ids", name, err)
		}
	}
}

func TestSearchSaysThatErrorsWereDropped(t *testing.T) {
	const want = "may have missed 3 messages"
	_, got := runMessages(t, admin.MessagePage{ErrorsDropped: 3}, "json", "ls", "--search", "expired")
	if !strings.Contains(got, want) {
		t.Errorf("standard error is %q, want %q in it", got, want)
	}
}

func TestSearchSaysThatLabelsWereDropped(t *testing.T) {
	const want = "may have missed 3 messages whose labels"
	_, got := runMessages(t, admin.MessagePage{LabelsDropped: 3}, "json", "ls", "--label", "order=42")
	if !strings.Contains(got, want) {
		t.Errorf("standard error is %q, want %q in it", got, want)
	}
}
