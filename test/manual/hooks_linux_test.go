package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// goCodeUnder returns the first block of Go code after a heading of the guide to hooks.
func goCodeUnder(t *testing.T, heading string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)## " + heading + "\n.*?```go\n(.*?)```")
	found := block.FindStringSubmatch(read(t, "docs/hooks.md"))
	if found == nil {
		t.Fatalf("docs/hooks.md has no Go code under %q", heading)
	}
	return found[1]
}

// TestCommandsOfHooks builds the guide's server in a module of its own, and places two orders, of which one is
// refunded. Then it repeats a third order after a switchover.
func TestCommandsOfHooks(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)

	shipment := regexp.MustCompile(`(?s)_, err = profiler\.Effect.*?}\)\n`)
	handler := shipment.ReplaceAllLiteralString(goCodeUnder(t, "Write the handler"), goCodeUnder(t, "Refund an order"))
	sh.must("mkdir shop && cd shop && cat >fulfil.go <<'EOF'\n" + handler + "\nEOF")
	sh.must("cat >main.go <<'EOF'\n" + strings.Replace(goCodeUnder(t, "HTTP"), ":8080", sh.address, 1) + "EOF")
	// In a workspace, Go can use the packages that it has already compiled for this clone.
	sh.must(fmt.Sprintf("go mod init example.com/shop && go work init . %q && go build -o shop .", Root(t)))

	commands := blocks(t, "hooks.md", "Run it")
	sh.must("interlok-ha dev -- ./shop >dev.log 2>&1 &")
	sh.must(strings.ReplaceAll(commands[1].text, "127.0.0.1:8080", sh.address))
	sh.console(commands[2].text)

	sh.console("$ order o-18 anvil\nthe carrier takes no anvils\nstatus 400")
	sh.console("$ grep -oE '(charging|shipping|refunding) [a-z]+' dev.log\n" +
		"charging kettle\nshipping kettle\ncharging anvil\nrefunding receipt")

	sh.must("kill $!; wait")
	sh.must(commands[3].text)
	sh.console(commands[4].text)
	sh.console("$ grep -oE '(charging|shipping) [a-z]+' shop.log\ncharging kettle\nshipping kettle")
}

// slowCarrier replaces the partners of the guide's handler. It logs each call that succeeds, and no shipment does
// until the file "open" exists.
const slowCarrier = `package main

import (
	"context"
	"crypto/rand"
	"log"
	"os"
	"strings"
	"time"
)

func callPartner(_ context.Context, key, request string) (string, error) {
	for strings.HasPrefix(request, "shipping") {
		if _, err := os.Stat("open"); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}

	receipt := "receipt-" + rand.Text()
	log.Println(request, "with the key", key, "gives", receipt)
	return receipt, nil
}
`

// TestCommandsOfHooksForCallersThatGiveUp kills the master between the charges and the shipments of three orders. The
// first two would have the same id if the program only joined the account and the key.
func TestCommandsOfHooksForCallersThatGiveUp(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)

	program := strings.Replace(goCodeUnder(t, "Callers that give up"), ":8080", sh.address, 1)
	sh.must("mkdir shop && cd shop && cat >main.go <<'EOF'\n" + program + "EOF")
	sh.must("cat >partner.go <<'EOF'\n" + slowCarrier + "EOF")
	sh.must(fmt.Sprintf("go mod init example.com/shop && go work init . %q && go build -o shop .", Root(t)))

	sh.must(blocks(t, "hooks.md", "Run it")[3].text)
	sh.must(`post() { curl -s -w 'status %{http_code}\n' -H "Account: $1" -H "Idempotency-Key: $2" -d "$3" "${@:4}" ` +
		"http://" + sh.address + "/orders; }")
	sh.must(`until for name in a b; do interlok-ha status --instance $name; done 2>&1 | grep 'in sync: [ab]'
		do sleep 0.1; done`)
	sh.must("until post '' '' '' | grep -q 'status 400'; do sleep 0.1; done")

	sh.must("post ann:o 1 kettle -m 0.5; post ann o:1 toaster -m 0.5; post bob o:1 lamp -m 0.5; true")
	sh.must(`until [ "$(interlok-ha messages ls --instance a | grep -c ' ship ')" = 3 ]; do sleep 0.1; done`)
	sh.must(`if interlok-ha is-master -q --instance a; then master=%- next=b; else master=%+ next=a; fi
		master=$(jobs -p $master); disown $master; kill -9 $master`)
	sh.must("until interlok-ha is-master -q --instance $next; do sleep 0.1; done; touch open")

	sh.must(`until [ "$(interlok-ha messages ls --instance $next | grep -c ' done ')" = 3 ]; do sleep 0.1; done`)
	sh.must(`[ "$(post bob o:1 lamp | head -n 1)" = "$(awk '/charging lamp/ { print $NF }' shop.log)" ]`)
	sh.console("$ post bob o:1 piano\nthis idempotency key belongs to another order\nstatus 422")
	sh.console("$ grep -oE '(charging|shipping) [a-z]+' shop.log | sort\n" +
		"charging kettle\ncharging lamp\ncharging toaster\nshipping kettle\nshipping lamp\nshipping toaster")
	sh.must("kill $(jobs -p); wait")
}

// runTestOfTheGuide runs the guide's test with the given handler, and returns its output.
func runTestOfTheGuide(t *testing.T, handler string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	args := []string{"test", "-C", Root(t), "-v", "-vet=off"}
	for name, code := range map[string]string{"fulfil.go": handler, "fulfil_test.go": goCodeUnder(t, "In tests")} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, file)
	}

	out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
	return string(out), err
}

func TestCommandsOfHooksFailOnlyForTheWrongHandler(t *testing.T) {
	system.Test(t)
	t.Parallel()

	right := goCodeUnder(t, "Write the handler")
	if out, err := runTestOfTheGuide(t, right); err != nil || strings.Contains(out, "WARN") {
		t.Errorf("the right handler ends with %v, want a pass without warnings:\n%s", err, out)
	}

	charge := regexp.MustCompile(`(?s)receipt, err := profiler\.Effect.*?}\)\n`)
	wrong := charge.ReplaceAllLiteralString(right, goCodeUnder(t, "Rehearse a takeover"))
	if out, err := runTestOfTheGuide(t, wrong); err == nil || !strings.Contains(out, `"shipping kettle for "`) {
		t.Errorf("the wrong handler ends with %v, want a failure that shows the empty receipt:\n%s", err, out)
	}
}
