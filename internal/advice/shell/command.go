// Package shell prints the commands that our messages advise. A machine can belong to several clusters, and a command
// without flags acts on the first. So a command is never written into a sentence. It is a [Command], and
// [Target.Print] quotes it and aims it at its cluster.
package shell

import (
	"slices"
	"strings"
)

// Command is a command that a person may paste. It has no String method, because its text depends on the cluster.
type Command struct {
	head  string   // the words before the place where a [Target] names its cluster
	tail  string   // the other words, quoted, each after a space
	flags []string // the literal words of the tail, among which are its flags
	aim   aim

	hasZeroByte bool
}

// aim says how a command is told which cluster it acts on.
type aim int

const (
	notAimed   aim = iota // the command is the same for all clusters
	byCluster             // --cluster NAME
	byDir                 // --dir DIR
	byFile                // the file of settings is an argument
	byInstance            // --instance SERVICE
	byService             // the instance's service is an argument
)

// subcommands lists the subcommands that depend on the cluster. A group stands for all of its subcommands.
var subcommands = map[string]struct {
	aim     aim
	isGroup bool
}{
	"acknowledge": {aim: byCluster},
	"backup":      {aim: byCluster},
	"cache":       {aim: byCluster, isGroup: true},
	"config":      {aim: byFile, isGroup: true},
	"doctor":      {aim: byFile},
	"drain":       {aim: byCluster},
	"events":      {aim: byCluster},
	"fence":       {aim: byCluster, isGroup: true},
	"forget":      {aim: byCluster},
	"history":     {aim: byCluster},
	"init":        {aim: byDir},
	"is-master":   {aim: byCluster},
	"join":        {aim: byDir},
	"leave":       {aim: byDir},
	"maintenance": {aim: byCluster, isGroup: true},
	"members":     {aim: byCluster, isGroup: true},
	"messages":    {aim: byCluster, isGroup: true},
	"profile":     {aim: byCluster},
	"promote":     {aim: byCluster},
	"resume":      {aim: byCluster},
	"status":      {aim: byCluster},
	"switchover":  {aim: byCluster},
	"unit":        {aim: byInstance, isGroup: true},
	"witness":     {aim: byFile, isGroup: true},
}

// Literal is a constant text of the program. A string variable does not convert to it by itself, so a caller cannot
// forget to quote one.
type Literal string

// Interlok returns a subcommand of interlok-ha, as in Interlok("messages cancel --workflow", workflow, id). The words
// are printed as they are, and may have placeholders. Each argument is quoted.
func Interlok(words Literal, args ...string) Command {
	name, rest, _ := strings.Cut(string(words), " ")
	subcommand := subcommands[name]
	if subcommand.isGroup && rest != "" {
		var member string
		member, rest, _ = strings.Cut(rest, " ")
		name += " " + member
	}

	c := Command{head: program + " " + name, aim: subcommand.aim}
	if name == "unit remove" { // It finds the files by the names of the units alone.
		c.aim = notAimed
	}
	return c.Then(Literal(rest), args...)
}

// Systemctl returns a call of systemctl for other units than the instance's own, as in Systemctl("start", unit).
func Systemctl(words Literal, args ...string) Command {
	return Command{head: "systemctl"}.Then(words, args...)
}

// Journalctl returns a call of journalctl for other units than the instance's own, as in Journalctl("-u", unit).
func Journalctl(words Literal, args ...string) Command {
	return Command{head: "journalctl"}.Then(words, args...)
}

// Program returns a call of another program, which is the same for all clusters, as in Program("df -h", dir).
func Program(words Literal, args ...string) Command {
	return Command{head: string(words)}.Then("", args...)
}

// Service returns a call of systemctl for the service that runs the instance, as in Service("reload").
func Service(words Literal) Command {
	return Command{head: "systemctl " + string(words), aim: byService}
}

// ServiceLog returns a call of journalctl for the service that runs the instance, as in ServiceLog("-n 50 -u").
func ServiceLog(words Literal) Command {
	return Command{head: "journalctl " + string(words), aim: byService}
}

// Short returns a subcommand without the name of our program, for a sentence in which that is plain.
func (c Command) Short() Command {
	c.head = strings.TrimPrefix(c.head, program+" ")
	return c
}

// AroundInstance returns the words before and after the flags that choose an instance. Both are empty if the command
// connects to no instance, or names its cluster itself.
func (c Command) AroundInstance() (before, after string) {
	if c.aim != byCluster || c.hasFlag("--cluster") {
		return "", ""
	}
	return c.head, c.tail
}

// HasZeroByte reports whether an argument has a zero byte, at which a shell would cut it off.
func (c Command) HasZeroByte() bool { return c.hasZeroByte }

// Then appends words, which may be empty, and quoted arguments.
func (c Command) Then(words Literal, args ...string) Command {
	if words != "" {
		c.tail += " " + string(words)
		c.flags = slices.Concat(c.flags, strings.Fields(string(words)))
	}
	for _, arg := range args {
		c.tail += " " + Quote(arg)
		c.hasZeroByte = c.hasZeroByte || strings.Contains(arg, "\x00")
	}
	return c
}
