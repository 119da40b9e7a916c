package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
)

func TestNoHelpIsWiderThanATerminal(t *testing.T) {
	const columns = 80

	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		var help strings.Builder
		a := &app{stdout: &help, stderr: &help}
		args := append(strings.Fields(cmd.CommandPath())[1:], "--help")
		if code := a.execute(t.Context(), args); code != cli.ExitDone || help.Len() == 0 {
			t.Errorf("%q exits with %d and prints %q, want its help", args, code, &help)
		}

		for line := range strings.SplitSeq(help.String(), "\n") {
			if utf8.RuneCountInString(line) > columns {
				t.Errorf("%q prints %q, want at most %d columns", args, line, columns)
			}
		}

		// The help of each shell's completion is cobra's own.
		for _, sub := range cmd.Commands() {
			if !sub.Hidden && cmd.Name() != "completion" {
				check(sub)
			}
		}
	}
	check(new(app).root())
}
