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

func TestDev(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime := system.SocketDir(t)
	shop := project{t, filepath.Join(t.TempDir(), strings.Repeat("long é", 20)), runtime}
	below, blog := project{t, shop.dir + "/src", runtime}, project{t, t.TempDir(), runtime}
	if err := os.MkdirAll(below.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	link, stopShop := shop.develop()
	_, stopBlog := blog.develop()
	defer stopBlog()
	below.expect(0, "", "messages", "start", "orders", "o-17")
	blog.expect(1, "o-17", "messages", "show", "o-17")
	shop.expect(1, "runs in this folder already", "dev")

	address, token, _ := strings.Cut(link, "#token=")
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"v1/messages", nil)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Close = true
	if resp, err := http.DefaultClient.Do(req); err != nil || resp.Body.Close() != nil || resp.StatusCode != 200 {
		t.Errorf("the dashboard's link: %v, %v", resp, err)
	}

	fenced := `[{"id":"m","kind":"workflow","step":"w","phase":"started"},
		{"id":"m","kind":"producer","step":"p","phase":"started","fence":true}]`
	req, _ = http.NewRequestWithContext(t.Context(), http.MethodPost, address+"v1/steps", strings.NewReader(fenced))
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	if resp, err := http.DefaultClient.Do(req); err != nil || resp.Body.Close() != nil || resp.StatusCode != 200 {
		t.Errorf("a fenced step: %v, %v", resp, err)
	}
	shop.expect(0, "DOUBT", "messages", "ls")
	shop.expect(0, `"doubt": [`, "messages", "ls", "-o", "json")
	shop.expect(0, "IN-FLIGHT", "messages", "workflows")
	shop.expect(0, "o-17  running", "cache", "in-flight")
	shop.expect(0, "", "messages", "ls", "--state", "repeated")
	shop.expect(2, "is not known", "messages", "cancel", "--state", "repeated")

	stopShop()
	shop.expect(7, "o-17", "dev", "sh", "-c", "interlok-ha messages ls; exit 7")
}
