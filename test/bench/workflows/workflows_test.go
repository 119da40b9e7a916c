//go:build linux

package workflows

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/bench/internal/rig"
)

var (
	measure = flag.Bool("measure", false, "measure; without it nothing runs")
	profile = flag.String("profile", "", "existing folder for CPU profiles of our master, as an absolute path")

	errorLog = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
)

func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != instanceArgument {
		os.Exit(m.Run())
	}
	if err := serve(os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func TestSleepers(t *testing.T) {
	if !*measure {
		t.Skip("needs -measure")
	}
	rig.NeedDisk(t)
	measureSleepers(t)
}

// head begins a table in Markdown.
func head(cells ...string) {
	fmt.Println()
	row(cells...)
	fmt.Println("|" + strings.Repeat("---|", len(cells)))
}

func row(cells ...string) { fmt.Println("|", strings.Join(cells, " | "), "|") }
