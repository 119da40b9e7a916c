package main

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// project is a folder in which a developer calls the program.
type project struct {
	t            *testing.T
	dir, runtime string
}

func (p project) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), "interlok-ha", args...) // this binary, by testscript.Main
	cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "XDG_RUNTIME_DIR="+p.runtime)
	return cmd
}

func (p project) expect(code int, says string, args ...string) {
	p.t.Helper()
	cmd := p.command(args...)
	if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), says) {
		p.t.Errorf("%v: %v with %q, want %d with %q", args, cmd.ProcessState, out, code, says)
	}
}

// develop starts dev, and returns its dashboard and a function that presses Ctrl-C.
func (p project) develop() (link string, interrupt func()) {
	cmd := p.command("dev", "--", "sh", "-c", "echo ready; exec sleep 600")
	out, _ := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); lines.Scan() && lines.Text() != "ready"; {
		if rest, ok := strings.CutPrefix(lines.Text(), "Dashboard: "); ok {
			link = rest
		}
	}
	return link, func() {
		_ = cmd.Process.Signal(os.Interrupt)
		rest, _ := io.ReadAll(out) // it ends only with the command
		if err := cmd.Wait(); err != nil {
			p.t.Errorf("after Ctrl-C: %v: %s", err, rest)
		}
	}
}

// wantAccepted sends a request to the API, with the address and the token of the dashboard's link.
func wantAccepted(t *testing.T, link, method, path, body string) {
	t.Helper()
	address, token, _ := strings.Cut(link, "#token=")
	req, err := http.NewRequestWithContext(t.Context(), method, address+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	req.Close = true

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		t.Errorf("status of %s %s = %s, want 200", method, path, resp.Status)
	}
}

func TestDevRunsOneInstanceForEachProject(t *testing.T) {
	system.Test(t)
	t.Parallel()

	// The path of the shop is too long to be a part of a socket's path.
	runtime := system.SocketDir(t)
	blog := project{t, t.TempDir(), runtime}
	shop := project{t, filepath.Join(t.TempDir(), strings.Repeat("long é", 20)), runtime}
	shopSubfolder := project{t, filepath.Join(shop.dir, "src"), runtime}
	if err := os.MkdirAll(shopSubfolder.dir, 0o700); err != nil {
		t.Fatal(err)
	}

	_, stopShop := shop.develop()
	_, stopBlog := blog.develop()
	defer stopBlog()

	// A subcommand in a subfolder reaches the shop's instance, and the blog's instance does not have that run.
	shopSubfolder.expect(0, "", "messages", "start", "orders", "o-17")
	shop.expect(0, "o-17", "messages", "show", "o-17")
	blog.expect(1, "o-17", "messages", "show", "o-17")

	// A second instance for the same project is refused.
	shop.expect(1, "runs in this folder already", "dev")

	// The project's next instance still has the run, and exits with the code of its service.
	stopShop()
	shop.expect(7, "o-17", "dev", "sh", "-c", "interlok-ha messages ls; exit 7")
}

func TestDevListsRunsAndMessagesInFlight(t *testing.T) {
	system.Test(t)
	t.Parallel()

	shop := project{t, t.TempDir(), system.SocketDir(t)}
	dashboard, stop := shop.develop()
	defer stop()

	// The run o-17 is in flight. So is the message m, whose producer has passed the publish fence, and is in doubt.
	shop.expect(0, "", "messages", "start", "orders", "o-17")
	wantAccepted(t, dashboard, http.MethodPost, "v1/steps", `[
		{"id":"m","kind":"workflow","step":"w","phase":"started","once":false},
		{"id":"m","kind":"producer","step":"p","phase":"started","fence":true}]`)

	wantAccepted(t, dashboard, http.MethodGet, "v1/messages", "")
	shop.expect(0, "DOUBT", "messages", "ls")
	shop.expect(0, `"doubt": [`, "messages", "ls", "-o", "json")
	shop.expect(0, "IN-FLIGHT", "messages", "workflows")
	shop.expect(0, "o-17  running", "cache", "in-flight")

	// The state "repeated" can select messages to list, but not to cancel.
	shop.expect(0, "", "messages", "ls", "--state", "repeated")
	shop.expect(2, "is not known", "messages", "cancel", "--state", "repeated")
}
