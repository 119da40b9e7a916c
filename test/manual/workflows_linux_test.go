package manual

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestCommandsOfWorkflows runs the guide's first program. A switchover must lose none of the accepted orders.
func TestCommandsOfWorkflows(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)
	local := strings.NewReplacer("127.0.0.1:8080", sh.address)

	program := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(read(t, "docs/workflows.md"))[1]
	sh.must("mkdir shop && cd shop && cat >main.go <<'EOF'\n" + local.Replace(program) + "\nEOF")
	// In a workspace, Go can use the packages that it has already compiled for this clone.
	sh.must(fmt.Sprintf("go mod init example.com/shop && go work init . %q && go build -o shop .", Root(t)))

	commands := blocks(t, "workflows.md", "In Go")
	session, cleanUp, _ := strings.Cut(local.Replace(commands[2].text), "$ kill")
	sh.must(commands[1].text)
	sh.console(session)

	sh.must("until [ $(grep -o 'orders/o-[0-9]*/ship' shop.log | sort -u | wc -l) = 40 ]; do sleep 0.1; done")
	sh.must("kill" + cleanUp)
	if steps, _ := sh.run("grep -c 'with the key' shop.log"); strings.TrimSpace(steps) != "80" {
		t.Errorf("steps that ran = %s, want one charge and one shipment for each of 40 orders", steps)
	}
}
