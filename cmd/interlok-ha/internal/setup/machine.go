package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance"
)

// Options says how a plan is applied to this machine.
type Options struct {
	Own   map[string]string // settings of this machine alone
	Dir   string            // where the files go; empty: SystemDir, and the service of the package is started
	First bool              // whether the plan was made here, so that it can still be corrected
}

// Machine is what a plan means on this machine.
type Machine struct {
	File     string // path of the settings
	Starts   bool   // whether the service of the package is to be started
	Firewall Firewall
	Notes    []string

	plan     Plan
	settings map[string]string
	loaded   *config.Settings
	files    []file // those that have to be written
	written  []file
}

// Prepare checks a plan against this machine and its files. It changes nothing.
func Prepare(ctx context.Context, p Plan, o Options) (_ *Machine, err error) {
	m := &Machine{plan: p, settings: maps.Clone(p.Settings), Notes: []string{}}
	maps.Copy(m.settings, o.Own)
	dir, err := filepath.Abs(cmp.Or(o.Dir, SystemDir))
	if err != nil {
		return nil, err
	}
	m.File = filepath.Join(dir, SettingsFile)
	if strings.EqualFold(m.settings[keyCandidate], "false") { // a witness needs nothing of the work
		delete(m.settings, keyAddress)
		delete(m.settings, keyUnit)
		m.plan.Command = nil
	}
	if err := m.placeAddresses(); err != nil {
		return nil, err
	}
	if m.loaded, err = load(m.settings); err != nil {
		return nil, err
	}
	if m.loaded.Election.Witness != "" {
		store, err := instance.OpenWitness(m.loaded) // this checks the URL, and does not connect
		if err != nil {
			return nil, err
		}
		_ = store.Close()
	}
	user, installed := ServiceUser(ctx)
	m.Starts = installed && o.Dir == ""
	if err := errors.Join(m.checkNetwork(ctx, o), m.checkCommand()); err != nil {
		return nil, err
	}
	m.explain()
	return m, m.findFiles(dir, user)
}

// load checks settings as the instance will, but for the key, whose file is not written yet.
func load(settings map[string]string) (*config.Settings, error) {
	host, _ := os.Hostname() // an error leaves host empty, and config.Load reports that it needs a name
	src := config.Source{Hostname: host, Root: true, Check: true}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if key != keyFile {
			src.Sets = append(src.Sets, key+"="+settings[key])
		}
	}
	s, err := config.Load(src)
	if faults, ok := errors.AsType[config.Faults](err); ok {
		for i, f := range faults {
			if flag, ok := strings.CutPrefix(derivedKeys[f.Key], "write "); ok {
				faults[i].Place = flag
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return s, instance.CheckPlugins(s, nil)
}

// checkCommand refuses a command that the service of the package could not start.
func (m *Machine) checkCommand() error {
	command := m.plan.Command
	if len(command) == 0 || !m.Starts {
		return nil
	}
	const hint = "install the program on each machine that can be master, for example in /usr/local/bin"
	path, err := exec.LookPath(command[0])
	hides := func(dir string) bool { return strings.HasPrefix(path, dir) }
	switch {
	case strings.ContainsFunc(strings.Join(command, ""), unicode.IsControl):
		return refuse("write a script, and name that", "COMMAND has a line break or another control character")
	case err != nil:
		return refuse(hint, "COMMAND cannot be run here: %v", err)
	case !filepath.IsAbs(path):
		return refuse("write the whole path", "the service would not find %s, because it starts in /", path)
	case slices.ContainsFunc([]string{"/home/", "/root/", "/tmp/", "/var/tmp/"}, hides):
		return refuse(hint, "%s hides home and temporary folders, so it would not find %s", Service, path)
	}
	return nil
}

// explain adds the notes about what the user may not expect.
func (m *Machine) explain() {
	s := m.loaded
	for _, warning := range s.Warnings {
		m.note("%s", strings.TrimPrefix(warning, "--set: "))
	}
	if len(s.Network.Addresses) > 0 && s.Lease() > time.Second {
		m.note("a silent master is replaced after %v and not after 1s, because the kernel needs that long to remove "+
			"a floating address", s.Lease())
	}
	if s.Election.Candidate && len(s.Units)+len(m.plan.Command)+len(s.Network.Addresses) == 0 {
		m.note("the master runs nothing, because init was given no --unit, --address or COMMAND")
	}
	if len(m.plan.Command) > 0 && m.Starts {
		m.note("the command has the user and the restrictions of %s: systemctl edit interlok-ha gives it folders "+
			"(ReadWritePaths=), and lets a JVM or Node.js run (MemoryDenyWriteExecute=no)", Service)
	}
	if len(s.Units) > 0 && m.Starts {
		m.note("%s runs only on the master now, so it is stopped until the machines have elected one",
			strings.Join(s.Units, " "))
	}
}

func (m *Machine) note(text string, args ...any) {
	m.Notes = append(m.Notes, fmt.Sprintf(text, args...))
}

// Units returns the units that this machine runs as master.
func (m *Machine) Units() []string { return m.loaded.Units }

// Next returns the commands that are left to the user, because no service was started.
func (m *Machine) Next() (commands []string) {
	if m.Starts {
		return nil
	}
	if units := m.Units(); len(units) > 0 { // they need an instance that systemd runs
		return []string{
			"with the package installed, and the files in " + SystemDir + ": interlok-ha unit setup " + Quote(units...),
			"systemctl enable --now interlok-ha",
		}
	}
	run := []string{"interlok-ha", "run", m.File}
	if len(m.plan.Command) > 0 {
		run = slices.Concat(run, []string{"--"}, m.plan.Command)
	}
	return []string{Quote(run...)}
}
