package weave

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// command is a parsed command line of the go tool, such as "go build -o x ./cmd/x".
type command struct {
	subcommand string
	flags      []string // build flags that `go list` needs too
	overlay    string   // value of the flag -overlay, if the user has given it to the go command
	dir        string   // value of the flag -C, the folder to change to
	before     []string // flags between subcommand and packages, without -C, -overlay and -vet
	after      []string // all arguments that follow the flags
	pkgs       []string // packages or files to build; empty: the package in dir
}

// subcommands lists the subcommands of go that Weave accepts. "go vet" also accepts an overlay, but its
// findings about changed code would be useless.
var subcommands = []string{"build", "install", "run", "test"}

// buildValueFlags lists the go flags that take a value and can change what is built, so `go list` needs them
// too.
var buildValueFlags = []string{"asmflags", "buildmode", "compiler", "gccgoflags", "gcflags", "installsuffix",
	"mod", "modfile", "pkgdir", "tags", "toolexec"}

// otherValueFlags lists the go flags that take a value but that `go list` does not need. The parser has to
// know them so that it does not mistake the value for a package.
var otherValueFlags = []string{"o", "exec", "ldflags", "p", "pgo", "covermode", "coverpkg",
	"run", "skip", "bench", "benchtime", "blockprofile", "blockprofilerate", "count", "coverprofile", "cpu",
	"cpuprofile", "fuzz", "fuzztime", "fuzzminimizetime", "list", "memprofile", "memprofilerate",
	"mutexprofile", "mutexprofilefraction", "outputdir", "parallel", "shuffle", "timeout", "trace", "vet"}

// buildBoolFlags lists the boolean go flags that can change what is built, so `go list` needs them too.
var buildBoolFlags = []string{"race", "msan", "asan", "trimpath", "linkshared", "modcacherw", "buildvcs"}

// parse parses the arguments that follow `go`.
func parse(args []string) (command, error) {
	if len(args) == 0 {
		return command{}, errors.New("the go command needs a subcommand: build, install, run or test")
	}
	c := command{subcommand: args[0]}
	if !slices.Contains(subcommands, c.subcommand) {
		return command{}, fmt.Errorf("weave cannot add hooks with go %s; it supports these go commands: %s",
			c.subcommand, strings.Join(subcommands, ", "))
	}

	i := 1
	for i < len(args) && strings.HasPrefix(args[i], "-") && args[i] != "-" {
		name, value, given := strings.Cut(strings.TrimPrefix(args[i][1:], "-"), "=")
		if args[i] == "--" || (name == "args" && c.subcommand == "test") {
			break
		}

		from := i
		if takesValue(name) && !given {
			if i+1 == len(args) {
				return command{}, fmt.Errorf("the flag -%s of go %s needs a value", name, c.subcommand)
			}
			i++
			value = args[i]
		}
		i++

		switch {
		case name == "C":
			if from != 1 {
				return command{}, errors.New("the flag -C has to be the first flag of the go command")
			}
			c.dir = value
			continue // not added to c.before, because argsWithOverlay adds -C as the first flag
		case name == "overlay":
			c.overlay = value
			continue // not added to c.before, because argsWithOverlay adds another overlay, which includes this one
		case name == "vet":
			continue // not added to c.before, because argsWithOverlay adds -vet=off instead
		case slices.Contains(buildValueFlags, name), slices.Contains(buildBoolFlags, name):
			c.flags = append(c.flags, args[from:i]...)
		}
		c.before = append(c.before, args[from:i]...)
	}

	c.after = args[i:]
	for _, a := range c.after {
		more := len(c.pkgs) == 0 || (strings.HasSuffix(a, ".go") && strings.HasSuffix(c.pkgs[0], ".go"))
		// The remaining arguments are for the program or test that is run.
		if strings.HasPrefix(a, "-") || (c.subcommand == "run" && !more) {
			break
		}
		c.pkgs = append(c.pkgs, a)
	}
	return c, nil
}

// takesValue reports whether a flag of the go command is followed by a value.
func takesValue(flag string) bool {
	if flag == "C" || flag == "overlay" {
		return true
	}
	return slices.Contains(buildValueFlags, flag) || slices.Contains(otherValueFlags, flag)
}

// argsWithOverlay returns the go command's arguments with -overlay set to the given file. It turns off vet
// for `go test`, because vet needs each package's directory on disk, and package woven exists only in the overlay.
func (c command) argsWithOverlay(overlay string) []string {
	args := []string{c.subcommand}
	if c.dir != "" {
		args = append(args, "-C="+c.dir) // has to be the first flag
	}
	args = append(args, "-overlay="+overlay)
	if c.subcommand == "test" {
		args = append(args, "-vet=off")
	}
	return slices.Concat(args, c.before, c.after)
}

// listArgs returns the arguments for a `go list` that uses the same build flags and overlay as this command.
func (c command) listArgs(more ...string) []string {
	args := append([]string{"list", "-e"}, c.flags...)
	if c.overlay != "" {
		args = append(args, "-overlay="+c.overlay)
	}
	return append(args, more...)
}

// resolvePath resolves a file name as the go command would if it ran in dir, taking its flag -C into account.
func (c command) resolvePath(dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, c.dir, name)
}
