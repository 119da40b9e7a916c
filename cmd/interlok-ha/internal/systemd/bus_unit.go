package systemd

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Unit has those parts of a unit's definition that decide whether it can be kept to one machine.
type Unit struct {
	Name         string // the real name, not an alias
	LoadState    string
	HasFailed    bool // whether systemd lists it as failed
	NoManual     bool // whether it refuses to be started or stopped by request
	OnlyIfNeeded bool // whether it has StopWhenUnneeded=
	Special      bool // whether systemd.special(7) describes it, as it does network-online.target

	Pulls      []string // units that systemd starts with this one
	PulledBy   []string // units that start or trigger this one
	EnabledFor []string // those of PulledBy that pull it in because `systemctl enable` has made a link
	Parts      []string // units that are PartOf= this one
	Triggers   []string
	After      []string

	Slice             string
	Conditions        []string // paths that must exist for a start
	NegatedConditions []string // paths that must not exist for a start
	Optional          bool     // whether it has a condition besides that of `unit setup`

	// These fields describe a service. BeforeAndAfter has the commands of ExecStartPre= and ExecStartPost=.
	Type, PAMName         string
	PIDFile               string
	RemainAfterExit       bool
	Start, BeforeAndAfter []Command // Start has those of ExecStart=.
	HasStop               bool      // whether it has an ExecStop=

	Accept bool // whether a socket has Accept=yes
	Timer  Timer
	Mount  Mount
}

// Command is a command of a service.
type Command struct {
	Args    []string
	MayFail bool   // whether it is written with "-"
	Script  string // the text of the shell scripts in Args
	Nested  string // the text of the shell scripts that Script names
}

// Mount is a mount as its files define it. systemd's own properties are not used for this, because they change
// to the kernel's values while the file system is mounted.
type Mount struct {
	Where, What, Type string
	Options           []string
	Lazy              bool
	Defined           bool // false for a mount that systemd only found
	Auto              bool // whether `mount -a` would mount it
}

// execProperty is an element of a property such as ExecStart.
type execProperty struct {
	Path         string
	Args         []string
	MayFail      bool
	Began        uint64
	BeganMono    uint64
	Ended        uint64
	EndedMono    uint64
	PID          uint32
	Code, Status int32
}

// enabledUnits is the folder below which `systemctl enable` makes its links.
const enabledUnits = "/etc/systemd/system"

// Unit reads the definition of a unit.
func (b *Bus) Unit(ctx context.Context, name string) (*Unit, error) {
	p, err := b.properties(ctx, name)
	if err != nil {
		return nil, err
	}

	u := &Unit{
		Name:            get[string](p, "Id"),
		LoadState:       get[string](p, "LoadState"),
		HasFailed:       get[string](p, "ActiveState") == "failed",
		Special:         slices.Contains(p.words("Documentation"), "man:systemd.special(7)"),
		NoManual:        get[bool](p, "RefuseManualStart") || get[bool](p, "RefuseManualStop"),
		OnlyIfNeeded:    get[bool](p, "StopWhenUnneeded"),
		Pulls:           p.words("Requires", "BindsTo", "Wants", "Upholds", "OnSuccess"),
		PulledBy:        p.words("RequiredBy", "BoundBy", "WantedBy", "UpheldBy", "TriggeredBy"),
		Parts:           p.words("ConsistsOf"),
		Triggers:        p.words("Triggers"),
		After:           p.words("After"),
		Slice:           get[string](p, "Slice"),
		PAMName:         get[string](p, "PAMName"),
		PIDFile:         get[string](p, "PIDFile"),
		RemainAfterExit: get[bool](p, "RemainAfterExit"),
		Start:           commands(p, "ExecStart"),
		BeforeAndAfter:  append(commands(p, "ExecStartPre"), commands(p, "ExecStartPost")...),
		HasStop:         len(get[[]execProperty](p, "ExecStop")) > 0,
		Accept:          get[bool](p, "Accept"),
	}

	for _, names := range [][]string{u.Pulls, u.Parts, u.Triggers, u.After} {
		slices.Sort(names) // systemd returns them in any order
	}

	for _, name := range u.PulledBy {
		if _, err := os.Lstat(filepath.Join(enabledUnits, name+".wants", u.Name)); err == nil {
			u.EnabledFor = append(u.EnabledFor, name)
		}
	}

	type condition struct {
		Kind            string
		Trigger, Negate bool
		Argument        string
		Result          int32
	}
	for _, c := range get[[]condition](p, "Conditions") {
		if c.Kind != "ConditionPathExists" || c.Trigger {
			continue
		}
		if c.Negate {
			u.NegatedConditions = append(u.NegatedConditions, c.Argument)
		} else {
			u.Conditions = append(u.Conditions, c.Argument)
		}
	}

	// `unit setup` adds one condition to each unit, so only a second one suggests that the unit has a condition of its
	// own. A unit that a timer starts gets a second one from `unit setup`, and so counts as optional too.
	u.Optional = len(get[[]condition](p, "Conditions")) > 1 || len(get[[]execProperty](p, "ExecCondition")) > 0

	switch {
	case u.is(".mount"):
		u.Mount = readMount(p)
	case u.is(".timer"):
		u.Timer = readTimer(p)
	default:
		u.Type = get[string](p, "Type")
	}
	return u, nil
}

var shellScript = regexp.MustCompile(`^#![^\n]*[/ ](a|ba|da|k|z)?sh\b`)

// commands returns the commands in a property such as ExecStart, with the text of the scripts that they name.
func commands(p properties, name string) (list []Command) {
	for _, e := range get[[]execProperty](p, name) {
		c := Command{Args: append([]string{e.Path}, e.Args[min(1, len(e.Args)):]...), MayFail: e.MayFail}
		c.readScripts()
		list = append(list, c)
	}
	return list
}

var absolutePath = regexp.MustCompile(`(?:^|[\s"'=;&|(])(/[\w./@+-]+)`)

// readScripts reads the shell scripts that the command names, and those that these name in turn.
func (c *Command) readScripts() {
	seen := map[string]bool{}
	read := func(text string) (scripts string) {
		for _, m := range absolutePath.FindAllStringSubmatch(text, -1) {
			file := m[1]
			if seen[file] || slices.Contains([]string{"dev", "proc", "sys"}, strings.Split(file, "/")[1]) {
				continue
			}

			seen[file] = true
			// A script that is given to a shell needs no #! line.
			forShell := len(c.Args) > 1 && c.Args[1] == file && isShell(c.Args[0])
			if b := scriptFiles.read(file); forShell || shellScript.Match(b) {
				scripts += string(b) + "\n"
			}
		}
		return scripts
	}

	c.Script = read(strings.Join(c.Args, " "))
	c.Nested = read(shellComment.ReplaceAllString(c.Script, ""))
}

// readMount returns the definition of a mount from the files that its properties name.
func readMount(p properties) Mount {
	fragment := get[string](p, "FragmentPath")
	values := assignments(append([]string{fragment}, p.words("DropInPaths")...))
	m := Mount{
		Where:   get[string](p, "Where"),
		What:    cmp.Or(values["What"], get[string](p, "What")), // only root may be able to read the files
		Type:    cmp.Or(values["Type"], get[string](p, "Type")),
		Options: strings.Split(cmp.Or(values["Options"], get[string](p, "Options")), ","),
		Lazy:    get[bool](p, "LazyUnmount"),
		Defined: fragment != "",
	}

	fstab, _, _ := smallfile.Read("/etc/fstab")
	m.Auto = m.mountedByAll(string(fstab))
	return m
}

// assignments returns the last value that the files assign to each name, as in NAME=VALUE. It skips files that
// it cannot read.
func assignments(files []string) map[string]string {
	values := map[string]string{}
	for _, file := range files {
		text, _, _ := smallfile.Read(file)
		for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
			name, value, ok := strings.Cut(strings.TrimSpace(line), "=")
			if ok && !strings.HasPrefix(name, "#") && !strings.HasPrefix(name, ";") {
				values[strings.TrimSpace(name)] = strings.TrimSpace(value)
			}
		}
	}
	return values
}

// is reports whether the unit has one of the given types, such as ".mount".
func (u *Unit) is(types ...string) bool { return hasType(u.Name, types...) }

func hasType(name string, types ...string) bool { return slices.Contains(types, path.Ext(name)) }

// isTrigger reports whether the unit starts another one when an event occurs.
func (u *Unit) isTrigger() bool { return u.is(".socket", ".timer", ".path") }

// isJob reports whether the unit is inactive again when it has done its work.
func (u *Unit) isJob() bool { return u.Type == "oneshot" && !u.RemainAfterExit }

// isGroup reports whether the unit has no work of its own, and only stands for others. That is so for a target,
// and for a service such as Debian's postgresql.service.
func (u *Unit) isGroup() bool {
	works := slices.ContainsFunc(u.Start, func(c Command) bool {
		return !slices.Contains([]string{"true", "echo"}, path.Base(c.Args[0]))
	})
	isEmptyService := u.Type == "oneshot" && !works && !u.HasStop
	return u.is(".target") || isEmptyService
}

// outlastsKill reports whether the unit still has an effect after its processes are killed, as a mount or an active
// timer does. Such a unit has to be stopped through systemd as well.
func (u *Unit) outlastsKill() bool { return u.hasState() || u.isTrigger() }

// hasState reports whether the unit sets something up that lasts until it is stopped.
func (u *Unit) hasState() bool { return u.is(".mount") || (u.RemainAfterExit && !u.isGroup()) }

// isPreparedFor reports whether the drop-in of `unit setup` for the given slice is in effect. The unit then starts only
// while the instance's gate socket exists, which is on the master, and a service or mount runs in that slice.
func (u *Unit) isPreparedFor(slice string) bool {
	inSlice := u.Slice == slice || !u.is(".service", ".mount")
	return inSlice && slices.Contains(u.Conditions, CgroupOf(slice).Gate)
}

// sharedTypes are the file systems that several machines may mount at once, or that are not stored at all.
var sharedTypes = []string{
	"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "lustre", "9p", "virtiofs", "davfs", "sshfs", "fuse", "tmpfs",
}

// Exclusive reports whether mounting the file system on a second machine could destroy it. That is assumed of every
// file system that is not known to be safe, as bind mounts and network file systems are.
func (m Mount) Exclusive() bool {
	kind, _, _ := strings.Cut(m.Type, ".")
	switch {
	case slices.Contains(m.Options, "bind") || slices.Contains(m.Options, "rbind"):
		return false
	case strings.HasPrefix(m.What, "/dev/"):
		return true
	case kind == "" || kind == "auto": // mount(8) treats //HOST/SHARE as SMB, and HOST:/PATH as NFS.
		return !strings.HasPrefix(m.What, "//") && (path.IsAbs(m.What) || !strings.Contains(m.What, ":/"))
	}
	return !slices.Contains(sharedTypes, kind)
}
