package systemd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file has the rules by which `unit setup` refuses a unit, or warns of a limit to what it can guarantee for the
// unit.

// refuse records a reason why the units must not be prepared.
func (p *planner) refuse(remedy, format string, args ...any) {
	p.addFinding(Finding{Text: fmt.Sprintf(format, args...), Remedy: remedy, Refusal: true})
}

// noteLimit records a warning that does not keep the units from being prepared.
func (p *planner) noteLimit(remedy, format string, args ...any) {
	p.addFinding(Finding{Text: fmt.Sprintf(format, args...), Remedy: remedy})
}

func (p *planner) addFinding(f Finding) {
	if !slices.Contains(p.Findings, f) {
		p.Findings = append(p.Findings, f)
	}
}

// examine records the refusals and warnings for one member, and for the units that it pulls in or is started by.
func (p *planner) examine(m Member) {
	switch {
	case m.is(".mount"):
		p.examineMount(m.Unit)
	case belongsToMachine(m.Unit):
		p.refuse("name only the units of your service",
			"%s belongs to the machine, which needs it as a slave too", m.Name)
		return
	case m.is(".service"):
		p.examineService(m.Unit)
	case m.Accept:
		p.refuse("set Accept=no, with a service that accepts connections itself",
			"%s starts a unit for each connection, which could run on two machines", m.Name)
	case m.is(".timer"):
		p.noteLimit("", "%s does not catch up on a new master, even with Persistent=: a job that falls due "+
			"while there is no master is left out, and OnBootSec= and OnActiveSec= apply on each new master", m.Name)
		if m.Timer.HasOffset {
			p.noteLimit("write RandomizedDelaySec= instead",
				"the RandomizedOffsetSec= of %s differs between machines, "+
					"so a new master can repeat its last job", m.Name)
		}
	}

	if m.isGroup() && !slices.ContainsFunc(m.parts(), p.has) {
		p.noteLimit("if it stands for other units, enable them and run this again",
			"%s starts nothing that works", m.Name)
	}
	if m.NoManual {
		p.refuse("remove RefuseManualStart= and RefuseManualStop=", "the instance could not start and stop %s", m.Name)
	}
	if m.OnlyIfNeeded && len(m.PulledBy) == 0 {
		p.refuse("remove StopWhenUnneeded=", "systemd would stop %s at once, because no unit needs it", m.Name)
	}

	for _, name := range m.Pulls {
		u := p.units[name]
		if u == nil || p.has(u.Name) || belongsToMachine(u) {
			continue
		}
		switch {
		case u.LoadState == "loaded":
			p.examineNeighbour(m.Unit, u)
		case m.isGroup():
			p.noteLimit("if it is needed, install, unmask or correct it, and run this again",
				"%s will not start %s, whose state is %s", m.Name, name, u.LoadState)
		}
	}

	for _, name := range m.PulledBy {
		if p.has(name) {
			continue
		}
		switch {
		case hasType(name, ".automount"):
			p.refuse("remove it, or x-systemd.automount in /etc/fstab",
				"%s would mount %s on any machine", name, m.Name)
		case hasType(name, ".socket", ".timer", ".path"):
			p.noteLimit("name it too", "%s, which triggers %s, is not prepared and fails on a slave", name, m.Name)
		}
	}
}

// adviseDisabling puts the simplest remedy first in the refusals of a member that is in the plan only because it is
// enabled. Distributions enable such helpers, as Debian does unbound-resolvconf.service.
func (p *planner) adviseDisabling(m Member, findings []Finding) {
	pullers := slices.DeleteFunc(slices.Clone(m.PulledBy), func(name string) bool { return !p.has(name) })
	isRequired := func(puller string) bool { return !slices.Contains(m.EnabledFor, puller) }
	if m.Listed || len(pullers) == 0 || slices.ContainsFunc(pullers, isRequired) {
		return
	}

	for i, f := range findings {
		if f.Refusal {
			findings[i].Remedy = fmt.Sprintf("if %s can do without it, run %s; otherwise %s",
				m.Root, shell.Plain(shell.Systemctl("disable --now", m.Name)), f.Remedy)
		}
	}
}

// Failed returns a refusal for each member that has failed, and that is not yet prepared for the slice. Its start would
// fail on each master too, and so stop the units that work.
func (p *Plan) Failed(slice string) (list []Finding) {
	for _, m := range p.Members {
		if !m.HasFailed || m.isPreparedFor(slice) {
			continue
		}

		list = append(list, Finding{
			Text: m.Name + " has failed, and a master on which it fails stops all units",
			Remedy: fmt.Sprintf("find the error with %s, fix it, and then run %s",
				shell.Plain(shell.Journalctl("-u", m.Name)), shell.Plain(shell.Systemctl("reset-failed", m.Name))),
			Refusal: true,
		})
	}
	return list
}

// examineNeighbour examines a unit u that the member m pulls in, but that is not in the plan, so that nothing would
// stop u when the master changes. That is refused. It gets only a warning if the machine starts u anyway, or if u is a
// oneshot unit without an ExecStop=.
func (p *planner) examineNeighbour(m, u *Unit) {
	startedAnyway := slices.ContainsFunc(u.PulledBy, func(name string) bool {
		return !p.has(name) && hasType(name, ".target", ".socket", ".automount")
	})
	if startedAnyway || (u.Type == "oneshot" && !u.HasStop) {
		p.noteLimit("if it must be on the master only, name it too",
			"%s pulls in %s, which is not prepared and can be active on each machine", m.Name, u.Name)
		return
	}
	p.refuse("name it too, or if each machine needs its own: "+
		shell.Plain(shell.Systemctl("add-wants multi-user.target", u.Name)),
		"%s pulls in %s, which would stay active on two machines", m.Name, u.Name)
}

// examineMount refuses a mount that the instance cannot keep to the master.
func (p *planner) examineMount(u *Unit) {
	m := u.Mount
	switch {
	case !m.Defined:
		p.refuse("write a unit file for it, or a line with noauto in /etc/fstab", "%s is only mounted by hand", u.Name)
	case belongsToMachine(u):
		p.refuse("name a mount for the data of your service", "%s belongs to the machine", u.Name)
	case m.Auto:
		p.refuse("add noauto to its line in /etc/fstab", "`mount -a` would mount %s on two machines", m.Where)
	case m.Lazy && m.Exclusive():
		p.refuse("remove LazyUnmount=", "%s would count as unmounted while the disk is still in use", u.Name)
	}

	for _, name := range u.Pulls {
		if strings.HasPrefix(name, "systemd-fsck@") || strings.HasPrefix(name, "systemd-makefs@") {
			p.refuse("end its line in /etc/fstab with 0, and leave out x-systemd.makefs",
				"%s pulls in %s, which on a slave would write to the disk that the master has mounted", u.Name, name)
		}
	}
}

// examineService looks for the ways in which the processes of a service could outlive the kill of the slice.
func (p *planner) examineService(u *Unit) {
	if u.PAMName != "" {
		p.refuse("remove PAMName=; User= is enough to change the user",
			"%s opens a login session (PAMName=), which leaves its cgroup and can run on two machines", u.Name)
	}

	p.examineRemain(u)

	// A service passes the check that this machine is master by reading a credential from the gate socket. With systemd
	// 257 only its first ExecStart= does so, and the next one could start after the kill.
	if len(u.Start) > 1 && slices.ContainsFunc(u.Start[:len(u.Start)-1], func(c Command) bool { return c.MayFail }) {
		p.refuse("make that command an ExecStartPre=, or put all commands into one script",
			"%s goes on with its next ExecStart= when one with \"-\" is killed, and can run on two machines", u.Name)
	}

	for _, e := range escapes() {
		for _, c := range u.Start {
			p.examineCommand(u, c, e, true)
		}
		for _, c := range u.BeforeAndAfter {
			p.examineCommand(u, c, e, false)
		}
	}
}

// inBackground matches a line of a shell script that leaves a process behind.
var inBackground = regexp.MustCompile(`(?m)(?:^|[^&>])&[ \t]*$|\b(?:nohup|daemonize|start-stop-daemon)\b`)

// examineRemain examines a service with RemainAfterExit=, which stays active when its daemon has died. No other machine
// takes over then, because that end looks the same as the end of a job.
func (p *planner) examineRemain(u *Unit) {
	if !u.RemainAfterExit || u.Type == "forking" {
		return
	}

	detaches := slices.ContainsFunc(u.Start, func(c Command) bool {
		return inBackground.MatchString(strings.Join(c.Args, " ") + "\n" + shellComment.ReplaceAllString(c.Script, ""))
	})
	switch {
	case u.Type != "oneshot":
		p.refuse("remove RemainAfterExit=, or give it Type=oneshot if it is a job",
			"%s stays active when its process ends, so no other machine would take over", u.Name)
	case detaches:
		p.noteLimit("if that is a daemon, give the unit Type=forking",
			"%s may leave a process in the background, at whose end no other machine takes over", u.Name)
	}
}

// examineCommand looks in a command of the service u for a call of the program e, which starts processes outside the
// service's cgroup. main is true for a command of ExecStart=. Only such a command is refused, because the others
// usually end by themselves, and they get a warning. A mount lasts, so it is refused in any command.
func (p *planner) examineCommand(u *Unit, c Command, e escape, main bool) {
	// A program such as an init script does the work itself when systemd calls it directly, without a shell.
	if e.mayCallSystemctl && e.find(strings.Join(c.Args, " ")) != "" && !isShell(c.Args[0]) {
		return
	}

	// The call is looked for in the command, then in its scripts, and then in the scripts that those name. The deeper
	// it lies, the less certain it is to run, and an uncertain call gets only a warning.
	found := e.find(commandLines(c.Args))
	certain := e.certain != nowhere
	if found == "" {
		found = e.find(c.Script)
		certain = e.certain == inScripts
	}
	if found == "" && e.certain == inScripts {
		found = e.find(c.Nested)
		certain = false
	}

	if found == "" {
		return
	}

	switch {
	case e.leavesMount && certain:
		p.refuse(e.remedy, "%s calls `%s`, so a disk can be mounted on two machines", u.Name, found)
	case certain && main:
		p.refuse(e.remedy, "%s starts its work by `%s`, outside its cgroup, so it can run on two machines",
			u.Name, found)
	default:
		p.noteLimit(e.remedy, "%s may call `%s`: work that is started so can run on two machines", u.Name, found)
	}
}

func isShell(program string) bool { return shellScript.MatchString("#! " + program) }

// commandLines returns a command as text for [escape.find]. The argument of a shell's -c gets a line of its own.
func commandLines(args []string) string {
	return shellOption.ReplaceAllString(strings.Join(args, " "), "sh -c\n")
}

var shellOption = regexp.MustCompile(`\b\w{0,2}sh( -\w+)* -\w*c\w* `)

// escape is a program that starts processes outside the cgroup of its caller.
type escape struct {
	pattern     *regexp.Regexp // The first group of pattern is the call, and the second one has the further arguments.
	unless      *regexp.Regexp // unless matches arguments that keep the processes in the cgroup. It may be nil.
	certain     certainty
	remedy      string
	leavesMount bool // leavesMount is true if the program leaves a mount behind, and not a process.
	// mayCallSystemctl is true for a program that does the work itself when systemd calls it, and else calls systemctl.
	mayCallSystemctl bool
}

// certainty says where the call of a program that leaves the cgroup is a reason to refuse a unit. Elsewhere the call
// only causes a warning.
type certainty int

const (
	nowhere certainty = iota
	inCommands
	inScripts // This includes commands.
)

// callPattern returns a pattern that matches a program where a shell expects a command, also behind wrappers such as
// nohup.
func callPattern(program string) *regexp.Regexp {
	const (
		start   = "(?m)(?:^|[;&|(){`])[ \t]*"
		wrapper = `(?:(?:(?:\S*/)?(?:exec|eval|nohup|env|nice|ionice|setsid|sudo|timeout|flock|if|then|else|do)|` +
			`\w+=\S*|-\S+|\d+\w?|!)[ \t]+)*`
	)
	return regexp.MustCompile(start + wrapper + `(?:\S*/)?(` + program + `)((?:[ \t][^\n;&|]*)?)(?:$|[;&|])`)
}

const (
	changeUser = "change the user with User=, or with `runuser -u USER --`"
	anyOptions = `(?:[ \t]+[^\s;&|]+)*?[ \t]+`
	useCgroup  = "run it as COMMAND, with failover.workload.cgroup"
	// startsContainer matches the arguments of Docker and its like.
	startsContainer = anyOptions + `(?:run|start|restart|up)`
	// mountsNoDisk matches whole options and types of mount(8), because a disk's folder may be called /srv/nfs.
	mountsNoDisk = `^\s*$|[\s,](?:-[BR]|--make-\S+|(?:--|-o)?(?:r?bind|remount)|[\w.-]+:/\S*|` +
		`tmpfs|nfs4?|cifs|proc|sysfs|devpts|hugetlbfs)(?:[\s,]|$)`
)

// containerClient describes the programs that request containers from a daemon, such as docker.
var containerClient = sync.OnceValue(func() escape {
	return escape{
		pattern: callPattern(`(?:docker(?:-compose)?|nerdctl)` + startsContainer),
		certain: inScripts,
		remedy:  useCgroup,
	}
})

// escapes returns the well-known programs that start processes outside their cgroup. Others are found while the unit
// runs; see driver_strays.go.
var escapes = sync.OnceValue(func() []escape {
	return []escape{
		{pattern: callPattern(`su`), certain: inScripts, remedy: changeUser},
		{pattern: callPattern(`runuser` + anyOptions + `(?:-|-l|--login)`), certain: inScripts, remedy: changeUser},
		{pattern: callPattern(`sudo`), remedy: changeUser},
		{pattern: callPattern(`at` + anyOptions + `(?:now|\d\S*)`), remedy: "start the job directly, or by a timer"},
		containerClient(),
		{pattern: callPattern(`"?\$\{?\w*(?i:docker|compose)\w*\}?"?` + startsContainer), remedy: useCgroup},
		{
			pattern: callPattern(`(?:virsh|lxc|incus)` + anyOptions + `start`),
			certain: inCommands,
			remedy:  "run the guest in the foreground of the unit, as qemu-system or systemd-nspawn do",
		},
		{
			pattern:          callPattern(`(?:pg_ctlcluster|/etc/init\.d/\S+)` + anyOptions + `(?:start|restart)`),
			remedy:           "it calls systemctl, so name the unit that does the work",
			mayCallSystemctl: true,
		},
		{
			pattern: callPattern(`podman(?:-compose)?` + startsContainer),
			unless:  regexp.MustCompile(`--cgroups[= ](split|disabled)`),
			certain: inScripts,
			remedy:  "use a Quadlet, or `podman run --cgroups=split`",
		},
		{
			pattern: callPattern(`systemd-run|(?:systemctl|machinectl|(?:service|invoke-rc\.d) +\S+)` + anyOptions +
				`(?:start|restart)`),
			certain: inCommands,
			remedy:  "name the unit that does the work",
		},
		{
			pattern:     callPattern(`mount`),
			unless:      regexp.MustCompile(mountsNoDisk),
			certain:     inCommands,
			remedy:      "write a .mount unit, and name it too",
			leavesMount: true,
		},
	}
})

// staysInUnit matches the ways to keep a program from calling systemctl.
var staysInUnit = regexp.MustCompile(`--foreground|--skip-systemctl-redirect|SYSTEMCTL_SKIP_REDIRECT=`)

var shellComment = regexp.MustCompile(`(?m)(^|[ \t])#.*$`)

// find returns the first call of the program in the text of a shell script, or "". It skips calls whose arguments keep
// the processes in the cgroup. The result is shortened to the first and the last word of the match, such as "docker
// run".
func (e escape) find(text string) string {
	text = shellComment.ReplaceAllString(strings.ReplaceAll(text, "\\\n", " "), "")
	for _, m := range e.pattern.FindAllStringSubmatch(text, -1) {
		if e.mayCallSystemctl && staysInUnit.MatchString(m[0]) {
			continue
		}
		if e.unless == nil || !e.unless.MatchString(m[2]) {
			words := strings.Fields(m[1])
			return strings.Join(slices.Compact([]string{words[0], words[len(words)-1]}), " ")
		}
	}
	return ""
}
