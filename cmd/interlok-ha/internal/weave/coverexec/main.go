// Coverexec is the -toolexec program of `interlok-ha weave` for a build with -cover. The cover tool ignores the
// overlay, so coverexec gives it the files that package weave has prepared, and puts the hooks into its output. Other
// tools run unchanged.
//
// Package weave builds it from this one file, so it imports only the standard library.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// substitute says how one source file passes through the cover tool. It is a copy of the type in package weave.
type substitute struct {
	Input   string
	Replace []string
	Output  string
}

func main() {
	err := run(os.Args[1], os.Args[2:])
	var failed *exec.ExitError
	if errors.As(err, &failed) { //nolint:modernize // the user's Go may be older than this module's
		os.Exit(failed.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "interlok-ha: add the hooks to covered code:", err)
		os.Exit(1)
	}
}

// run runs the tool in args. plan is the name of the file that lists the substitutes for the cover tool.
func run(plan string, args []string) error {
	if i := slices.Index(args, "-outfilelist"); i >= 0 {
		return cover(plan, args, args[i+1], args[i+2:])
	}
	last := len(args) - 1
	if last > 0 && args[last] == "-V=full" && strings.TrimSuffix(filepath.Base(args[last-1]), ".exe") == "cover" {
		return printVersion(args)
	}
	return command(args).Run()
}

func command(args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd
}

// printVersion prints a changed version of the cover tool, so that the build cache keeps the output with hooks apart.
func printVersion(args []string) error {
	out, err := exec.Command(args[0], args[1:]...).Output()
	fmt.Print(strings.Replace(string(out), " version ", " version woven ", 1))
	return err
}

// cover runs the cover tool. inputs is the end of args, and outList names a file with the tool's outputs.
func cover(plan string, args []string, outList string, inputs []string) error {
	var substitutes map[string]substitute
	text, err := os.ReadFile(plan)
	if err == nil {
		err = json.Unmarshal(text, &substitutes)
	}
	if err != nil {
		return err
	}

	originals := slices.Clone(inputs)
	for i, name := range originals {
		if s, ok := substitutes[name]; ok {
			inputs[i] = s.Input
		}
	}
	if err := command(args).Run(); err != nil {
		return err
	}

	if text, err = os.ReadFile(outList); err != nil {
		return err
	}
	outputs := strings.Split(string(text), "\n")[1:] // The first output has the counters.
	for i, name := range originals {
		if s, ok := substitutes[name]; ok {
			if err := s.finish(outputs[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish puts the hooks into a file that the cover tool has written.
func (s substitute) finish(output string) error {
	from := output
	if s.Output != "" {
		from = s.Output
	}
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(output, []byte(strings.NewReplacer(s.Replace...).Replace(string(text))), 0o600)
}
