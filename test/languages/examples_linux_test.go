package languages

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func example(t *testing.T, name string) string {
	path, err := filepath.Abs("../../examples/deliveries/" + name)
	must(t, err)
	return path
}

// wantOnlyShipmentRepeated checks an order whose master was killed during its shipment.
func wantOnlyShipmentRepeated(t *testing.T, p *partner, order string) {
	t.Helper()
	if got := p.repetitions(order, "charge", "ship"); !slices.Equal(got, []string{"ship"}) {
		t.Errorf("the repeated calls of %s are %q, want only the shipment", order, got)
	}
}

func TestJavaThroughASlowCallAndAKill(t *testing.T) {
	system.Test(t)
	t.Parallel()

	// The source is compiled once, and not by each master.
	classes := t.TempDir()
	lab.Do(t, ".", "javac", "-d", classes, example(t, "Orders.java"))

	p := newPartner(t)
	p.slowCall("charge", "o-17")
	awaitShipment := p.trapCall("ship", "o-17")
	_, master, url := startThree(t, p, "java", "-XX:TieredStopAtLevel=1", "-cp", classes, "Orders")

	first := make(chan string, 1)
	go func() { first <- place(t, url, "o-17", "o-17") }()
	awaitShipment()
	master.KillHard()

	for _, got := range []string{<-first, place(t, url, "o-17", "o-17")} {
		if got != receiptOf("o-17") {
			t.Errorf("the response is %q, want %q", got, receiptOf("o-17"))
		}
	}
	if got := place(t, url, "o-17", "laptop"); !strings.Contains(got, "other content") {
		t.Errorf("the response to another order with the same key is %q, want a refusal", got)
	}
	wantOnlyShipmentRepeated(t, p, "o-17")
}

func TestShellThroughASlowCallAndAKill(t *testing.T) {
	system.Test(t)
	t.Parallel()

	p := newPartner(t)
	p.slowCall("charge", "o-18")
	awaitShipment := p.trapCall("ship", "o-18")

	// The script starts when the cluster is complete, and the command stays when the script has ended.
	gate := filepath.Join(t.TempDir(), "gate")
	const command = `until [ -e "$1" ]; do sleep 0.05; done; bash "$0" o-17 o-18 >"$1.out"; exec sleep 600`
	_, master, _ := startThree(t, p, "sh", "-c", command, example(t, "orders.sh"), gate)
	lab.Do(t, ".", "touch", gate)
	awaitShipment()
	master.KillHard()

	want := "o-17 was done: " + receiptOf("o-17") + "\no-18 is done: " + receiptOf("o-18")
	lab.Wait(t, "the output "+want, patience, func() bool { return strings.TrimSpace(read(t, gate+".out")) == want })
	wantOnlyShipmentRepeated(t, p, "o-18")
}

// javaChecks replaces the service of the Java example. It prints the outcome of each attempt.
const javaChecks = `
void print(String id, Work<Attempt> handler) {
    try {
        IO.println(id + " is done: " + new Attempt().deliver("orders", id, "", handler));
    } catch (Exception e) {
        IO.println(id + " has failed: " + e.getMessage());
    }
}

void main() throws IOException {
    print("large", attempt -> attempt.effect("charge", _ -> "x".repeat(2 << 20)));
    print("large", _ -> "again");
    print("lost", attempt -> {
        try {
            Thread.currentThread().interrupt(); // The request fails in the client.
            attempt.effect("mail", _ -> "");
        } catch (Exception _) {
            Thread.interrupted();
        }
        return "without its effect";
    });
}
`

func TestJavaNeitherRepeatsNorLosesAnEffectWhoseRequestFails(t *testing.T) {
	system.Test(t)
	t.Parallel()

	source := filepath.Join(t.TempDir(), "Checks.java")
	client := strings.Replace(read(t, example(t, "Orders.java")), "void main()", "void serve()", 1)
	must(t, os.WriteFile(source, []byte(client+javaChecks), 0o600))

	got := outputOf(t, nil, "lost ", "java", "-XX:TieredStopAtLevel=1", source)
	for _, want := range []string{"large has failed: the message waits for an operator", "lost has failed"} {
		if !strings.Contains(got, want) {
			t.Errorf("the output lacks %q:\n%s", want, got)
		}
	}
}

func TestShellDoesNotRepeatAnEffectWhoseResultIsTooLarge(t *testing.T) {
	system.Test(t)
	t.Parallel()

	var calls atomic.Int32
	p := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		_, _ = io.WriteString(w, strings.Repeat("x", 200<<10)) // No argument of a program can have this size.
	}))
	defer p.Close()

	env := []string{"PARTNER=" + p.URL, "no_proxy=*"}
	outputOf(t, env, "waits for an operator", "bash", example(t, "orders.sh"), "o-17")
	if n := calls.Load(); n != 1 {
		t.Errorf("the partner got %d calls, want 1", n)
	}
}

// outputOf runs a command under a master, and returns its output as soon as that contains the text.
func outputOf(t *testing.T, env []string, text string, command ...string) string {
	out := filepath.Join(t.TempDir(), "out")
	must(t, os.WriteFile(out, nil, 0o600))

	command = append([]string{"sh", "-c", `"$@" >>"$0" 2>&1; exec sleep 600`, out}, command...)
	lab.New(t, lease...).Run(lab.Run{Name: "a", Command: command, Env: env}).WaitState(admin.StateMaster, patience)
	lab.Wait(t, "the output "+text, patience, func() bool { return strings.Contains(read(t, out), text) })
	return read(t, out)
}
