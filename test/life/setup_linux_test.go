package life

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const settingsFile = "bootstrap.properties"

// configure writes the key and the settings of a host by hand. It returns the settings as variables too.
func (l *life) configure(h *host) (environ []string) {
	var file string
	set := func(key string, value any) {
		file += fmt.Sprintf("failover.%s = %v\n", key, value)
		variable := strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
		environ = append(environ, fmt.Sprintf("INTERLOK_HA_FAILOVER_%s=%v", variable, value))
	}
	for _, key := range names(l.settings) {
		set(key, l.settings[key])
	}
	set("cluster", "shop")
	set("key.file", h.etc()+"key")
	set("quorum", l.quorum)
	set("candidate", !h.witness)
	if l.preferred(h) {
		set("slave.position", 1)
	}
	if l.has("disk") && l.quorum > 0 {
		set("cache.commit", "disk")
	} else if !l.has("library") {
		set("cache.commit", "memory")
	}
	h.write("key", h.keys)
	h.write(settingsFile, file)
	return environ
}

// initFlags are the flags of init for the settings that its --set refuses.
var initFlags = map[string]string{"workload.unit": "--unit", "address": "--address", "witness": "--witness-url"}

// runInit runs init on the first host. The others then join by themselves. A spare is not among the peers.
func (l *life) runInit() {
	h, peers := l.hosts[0], l.addresses()
	args := []string{"--cluster", "shop", "--peers", strings.Join(peers[:min(len(peers), 2*l.quorum-1)], ",")}
	for _, key := range names(l.settings) {
		if flag := initFlags[key]; flag != "" {
			args = append(args, flag, fmt.Sprint(l.settings[key]))
		} else {
			args = append(args, "--set", fmt.Sprintf("failover.%s=%v", key, l.settings[key]))
		}
	}
	l.switchOn(h)
	cmd := h.setUpCommand("init", args...)
	l.token, l.tokenFor = h.output(cmd), l.tokenFacts()
	l.keys = h.read("key")
	h.finishSetUp()
}

func (l *life) addresses() (list []string) {
	for _, h := range l.hosts {
		list = append(list, h.ip())
	}
	return list
}

// setUpCommand returns the call of init or join. With systemd it starts the instance, and otherwise the test does.
func (h *host) setUpCommand(subcommand string, args ...string) *exec.Cmd {
	cmd := exec.Command(h.program, append([]string{subcommand}, args...)...)
	if h.machine == nil {
		cmd.Args = append(cmd.Args, "--dir", etc)
		if subcommand == "init" {
			cmd.Args = append(cmd.Args, "--", self, serviceVerb)
		}
	}
	return cmd
}

// confirmClone lets the host run join without a token before its next start, as docs/machines.md says. Otherwise an
// instance that init or join has set up refuses to start on a machine with another name and other MAC addresses.
func (h *host) confirmClone() {
	h.joined = false
	h.joining = nil
	h.isClone = true
}

func (h *host) finishSetUp() {
	h.isClone = false
	if h.joined = true; h.machine != nil {
		h.shell("systemctl disable --no-reload interlok-ha") // the test decides whether it starts after a boot
	}
}

// tokenFacts returns a text that changes whenever a token becomes outdated.
func (l *life) tokenFacts() string {
	return fmt.Sprint(l.rekeyed, l.quorum, l.settings["cluster.generation"], l.addresses(),
		l.settings["workload.unit"], l.settings["workload.restart.delay"])
}

// printToken gets today's token from a candidate.
func (l *life) printToken() {
	l.await("back", func() string {
		members := slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool {
			return h.witness || h.status == nil || h.status.Master == nil
		})
		if len(members) == 0 {
			return "no candidate can print a token: " + l.problems()
		}
		h := members[l.rng.IntN(len(members))]
		token, ok := l.call(h, h.setUpCommand("init"))
		if ok {
			l.token, l.tokenFor = token, l.tokenFacts()
		}
		return unless(ok, "init prints no token on %s", h.name)
	})
}

// join runs join on a host without waiting for it, and reports whether it has succeeded. After a fault it is repeated.
func (l *life) join(h *host) bool {
	switch p := h.joining; {
	case h.joined:
	case p == nil:
		l.note("%s joins", h.name)
		cmd := h.setUpCommand("join") // A clone keeps its settings, so it gets neither a flag nor a token.
		if !h.isClone {
			cmd.Args = append(cmd.Args, fmt.Sprint("--witness=", h.witness))
			cmd.Stdin = strings.NewReader(l.token)
		}
		h.joining = h.start(cmd)
	case !p.ended():
	case p.ProcessState.Success():
		h.finishSetUp()
	case l.hits == 0:
		l.fail("back", "join fails on %s: %v", h.name, p.ProcessState)
	default:
		h.joining = nil
	}
	return h.joined
}

// editSettings makes the changes that procedures ask for in the file of init or join. It never touches failover.peers.
func (l *life) editSettings(h *host) {
	h.set("quorum", l.quorum)
	h.set("cluster.generation", l.settings["cluster.generation"])
	if !h.witness {
		h.set("workload.unit", l.settings["workload.unit"])
	}
	if l.preferred(h) {
		h.set("slave.position", 1)
	} else {
		h.set("slave.position", nil)
	}
}

func settingLine(key string) *regexp.Regexp {
	return regexp.MustCompile(`(?m)^failover\.` + regexp.QuoteMeta(key) + ` *= *(.*)\n`)
}

// setting returns the value that the file of a host has for a setting, or "".
func (h *host) setting(key string) string {
	if found := settingLine(key).FindStringSubmatch(h.read(settingsFile)); found != nil {
		return found[1]
	}
	return ""
}

// set changes a setting in the file of a host. The value nil removes it.
func (h *host) set(key string, value any) {
	if h.setting(key) != unless(value == nil, "%v", value) {
		rest := settingLine(key).ReplaceAllString(h.read(settingsFile), "")
		h.write(settingsFile, rest+unless(value == nil, "failover.%s = %v\n", key, value))
	}
}

// output runs a program that must succeed, and returns what it has printed.
func (h *host) output(cmd *exec.Cmd) string {
	var out bytes.Buffer
	cmd.Stdout = &out
	p := h.start(cmd)
	if <-p.done; !p.ProcessState.Success() {
		check(fmt.Errorf("%v on %s: %v", cmd.Args, h.name, p.ProcessState))
	}
	return out.String()
}

// etc returns the folder of the settings, as the host sees it.
func (h *host) etc() string {
	if h.machine != nil {
		return "/etc/interlok-ha/"
	}
	return etc
}

// file returns the path at which the test finds a file of the settings. A host with systemd has to be on.
func (h *host) file(name string) string {
	if h.machine != nil {
		return h.root() + h.etc() + name
	}
	return h.dir + "/etc/" + name
}

func (h *host) read(name string) string { return string(must(os.ReadFile(h.file(name)))) }

// write replaces a file of the settings.
func (h *host) write(name, text string) {
	path := h.file(name)
	check(os.WriteFile(path+".new", []byte(text), 0o600))
	if h.machine != nil {
		h.shell("chown daemon %s.new", h.etc()+name)
	}
	check(os.Rename(path+".new", path))
}
