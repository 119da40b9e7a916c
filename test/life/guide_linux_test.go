package life

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

var (
	typed  = regexp.MustCompile(`(?m)^ *([a-e](?:,[a-e])*)# (.*?)(?: +# .*)?$`)
	letter = regexp.MustCompile(` [a-e]$`)
)

// guide returns a procedure that types the commands of one section of docs/machines.md, and checks that the cluster
// then has the given number of members and quorum. The letters name the machines in their order, and then new ones.
func guide(title string, members, quorum int) procedure {
	return procedure{needs: "guide", do: func(l *life, _ *host) {
		page := string(must(os.ReadFile("../../docs/machines.md")))
		_, section, _ := strings.Cut(page, "\n## "+title+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		lines := typed.FindAllStringSubmatch(section, -1)
		if len(lines) == 0 {
			l.fail("test", "the guide has no commands under %q", title)
		}

		// The check that ends every procedure stands above the first section.
		introduction, _, _ := strings.Cut(page, "\n## ")
		lines = append(lines, typed.FindAllStringSubmatch(introduction, -1)...)

		machines := slices.Clone(l.hosts)
		hostName := func(word string) string { return " " + machines[word[1]-'a'].name }
		for _, line := range lines {
			command := letter.ReplaceAllStringFunc(line[2], hostName)
			for name := range strings.SplitSeq(line[1], ",") {
				if int(name[0]-'a') == len(machines) {
					machines = append(machines, l.newHost())
				}
				l.enter(machines[name[0]-'a'], command)
			}
		}
		l.quorum = quorum
		l.await("back", func() string {
			m := l.master()
			ok := m != nil && m.status.Votes.Needed == quorum && len(l.hosts) == members
			return unless(ok, "the cluster lacks %d members with a quorum of %d: %s", members, quorum, l.problems())
		})
	}}
}

// enter types a command on a host, and notes what that means for its instance. Only a look at the status is repeated.
func (l *life) enter(h *host, command string) {
	run := func() (string, bool) {
		cmd := exec.Command("sh", "-ec", command)
		cmd.Stdin = strings.NewReader(l.token)
		return l.finish(h, cmd)
	}
	says := func(words string) bool { return strings.Contains(command, words) }
	switch l.switchOn(h); {
	case says("interlok-ha status"):
		l.await("honest", func() string {
			_, ok := run()
			return unless(ok, "%s fails on %s: %s", command, h.name, l.problems())
		})
		return
	case says("interlok-ha leave"):
		l.leave(h, command)
		return
	case says("systemctl"):
		if h.wanted, h.shaky = false, true; h == l.master() {
			l.allowed++
		}
	}
	switch output, ok := run(); {
	case !ok:
		l.fail("back", "%s fails on %s", command, h.name)
	case says("interlok-ha init"):
		l.token = output
	case says("interlok-ha join"):
		h.finishSetUp()
		l.install(h, len(l.hosts))
	case says("systemctl disable"):
		l.remove(h)
		l.gone = nil // the guide has to remove the member
	case says("systemctl restart"):
		h.instance, h.wanted = nil, true
		l.person(h)
	}
}
