package life

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

const (
	subnet   = "10.231.8."          // exists only behind the test's switch
	sockets  = "/interlok-ha/shop/" // below /run
	diskSize = "256m"
	floating = subnet + "250"
	etc      = "/srv/" // has the settings
)

// The main thread must not become the thread of a host, because it cannot end.
func init() { runtime.LockOSThread() }

// host is a machine with a network card, processes, a host name, a boot id and a disk of its own.
type host struct {
	port, addr   int
	name, bootID string
	dir          string // has the folders disk, etc and run
	witness      bool   // its instance only votes
	keys         string
	container    bool // it has no network card of its own, and no init system
	renamed      bool // its state directory may have begun under another name
	joined       bool // init or join has written its files
	isClone      bool // it has the files of another machine, so its next join gets no token
	program      string
	nextProgram  string           // replaces program at the next start
	installed    string           // the program that is on the disk of machine
	machine      *machine.Machine // nil unless the host boots systemd
	log          *os.File

	// These are set while it is on.
	thread   chan func() // runs functions in the host's namespaces
	run      string      // path of its /run
	first    *process
	joining  *process // the latest call of join, or nil
	cable    *os.File
	listener net.Listener
	links    *netlink.Handle

	instance   *process      // nil if it was never started, or was ended on purpose
	wanted     bool          // the operator wants its instance to run
	leaving    bool          // a fault has told its instance to end
	held       int           // number of faults that keep the instance down
	shaky      bool          // it was hit or restarted since the cluster was last whole
	status     *admin.Status // the latest answer, or nil
	answered   bool          // its instance has answered since its start
	flaps      bool          // that answer had the problem flapping too
	since      time.Duration // fair time since which it answers
	greenSince time.Duration // fair time since which it has no problem
	refusedAt  time.Duration // when its instance last had no descriptor for a connection; 0 if never
	stopped    map[part]int  // number of faults that freeze or starve each part
}

// process is a program that the test has started.
type process struct {
	*exec.Cmd
	done chan struct{}
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (h *host) ip() string               { return fmt.Sprint(subnet, h.addr) }
func (h *host) disk() string             { return h.dir + "/disk" }
func (h *host) socket() string           { return h.run + sockets + h.name + ".sock" }
func (h *host) api() *adminclient.Client { return adminclient.New(h.socket()) }
func (h *host) running() bool            { return h.instance != nil && !h.instance.ended() }

// boot switches the host on.
func (h *host) boot(w *network, j *journal) {
	h.thread = make(chan func())
	go func(thread chan func()) {
		runtime.LockOSThread() // never unlocked, so that the thread and its namespaces end with the goroutine
		for f := range thread {
			f()
		}
	}(h.thread)
	plug := func() {
		h.cable, h.links = w.plug(h.port), must(netlink.NewHandle(unix.NETLINK_ROUTE))
		h.listener = must(net.Listen("unix", journalSocket))
	}
	if h.machine != nil {
		h.bootSystemd(plug)
	} else {
		h.bootBare(plug)
	}
	go j.accept(h, h.listener)
	check(h.links.LinkSetUp(must(h.links.LinkByName("lo"))))
	check(h.links.LinkSetHardwareAddr(h.card(), h.mac()))
	h.connect()
}

// bootBare makes the namespaces. Their first process only reaps orphans, and takes all others along when it is killed.
func (h *host) bootBare(plug func()) {
	h.run = h.dir + "/run"
	check(os.RemoveAll(h.run))
	check(os.Mkdir(h.run, 0o755))
	check(os.WriteFile(h.run+"/boot_id", []byte(h.bootID+"\n"), 0o444))
	cards := h.run + "/cards"
	check(os.Mkdir(cards, 0o755))
	if !h.container { // a TAP device does not look like hardware
		check(os.MkdirAll(cards+"/eth0/device", 0o755))
		check(os.WriteFile(cards+"/eth0/address", fmt.Appendln(nil, h.mac()), 0o444))
	}
	h.inside(func() {
		check(unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWUTS))
		check(unix.Sethostname([]byte(h.name)))
		check(unix.Mount(h.disk(), "/var/lib", "", unix.MS_BIND, ""))
		check(unix.Mount(h.dir+"/etc", etc, "", unix.MS_BIND, ""))
		check(unix.Mount(h.run, "/run", "", unix.MS_BIND, ""))
		check(unix.Mount(cards, "/sys/class/net", "", unix.MS_BIND, ""))
		plug()
	})
	first := exec.Command("env", "--ignore-signal=CHLD", "sleep", "infinity")
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	h.first = h.start(first)
	pids := must(os.Open(fmt.Sprintf("/proc/%d/ns/pid", first.Process.Pid)))
	defer pids.Close()
	h.inside(func() { check(unix.Setns(int(pids.Fd()), unix.CLONE_NEWPID)) })
	h.shell("mount -t proc proc /proc") // only a process of the host mounts the host's own
	h.inside(func() { check(unix.Mount("/run/boot_id", "/proc/sys/kernel/random/boot_id", "", unix.MS_BIND, "")) })
}

// connect brings the card up, with the host's present address.
func (h *host) connect() {
	if h.thread != nil {
		check(h.links.LinkSetUp(h.card()))
		check(h.links.AddrReplace(h.card(), must(netlink.ParseAddr(h.ip()+"/24"))))
		groups := netlink.Route{LinkIndex: h.card().Attrs().Index, Dst: must(netlink.ParseIPNet("224.0.0.0/4"))}
		check(h.links.RouteReplace(&groups))
	}
}

func (h *host) mac() net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 0, byte(h.port)} }

func (h *host) card() netlink.Link { return must(h.links.LinkByName("eth0")) }

// powerOff ends the host at once. The card goes first, so that its peers notice only silence.
func (h *host) powerOff() {
	if h.links == nil {
		return
	}
	_, _ = h.cable.Close(), h.listener.Close()
	h.links.Close()
	if h.machine != nil {
		h.machine.PowerOff()
	} else if h.first != nil {
		_ = h.first.Process.Kill()
		<-h.first.done
	}
	close(h.thread)
	h.thread, h.links, h.first, h.joining, h.instance, h.status = nil, nil, nil, nil, nil, nil
}

// inside runs a function in the host's namespaces. A panic is passed on to the caller.
func (h *host) inside(f func()) {
	result := make(chan any)
	h.thread <- func() {
		defer func() { result <- recover() }()
		f()
	}
	if p := <-result; p != nil {
		panic(p)
	}
}

// start starts a program on the host, in a session of its own as a service has.
func (h *host) start(cmd *exec.Cmd) *process {
	if h.machine != nil {
		if cmd.Path == h.program {
			cmd.Args[0] = "interlok-ha"
		}
		entering := h.machine.Command(cmd.Args...)
		cmd.Path, cmd.Args, cmd.Err = entering.Path, entering.Args, entering.Err
	} else if !h.container {
		cmd.Env = append(cmd.Env, "INVOCATION_ID=1") // as systemd sets it
	}
	cmd.Env = append(cmd.Env, "PATH=/usr/sbin:/usr/bin:/sbin:/bin")
	cmd.Dir, cmd.Stdout, cmd.Stderr = cmp.Or(cmd.Dir, "/"), cmp.Or[io.Writer](cmd.Stdout, h.log), h.log
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	}
	h.inside(func() { check(cmd.Start()) })
	p := &process{cmd, make(chan struct{})}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // callers read the exit code
	}()
	return p
}

// shell runs a script that must succeed, unless the host is off.
func (h *host) shell(format string, args ...any) {
	if h.thread == nil {
		return
	}
	p := h.start(exec.Command("sh", "-ec", fmt.Sprintf(format, args...)))
	if <-p.done; !p.ProcessState.Success() {
		check(fmt.Errorf("%s on %s: %v", p.Args[2], h.name, p.ProcessState))
	}
}

func (h *host) hasFloating() bool {
	if h.thread == nil {
		return false
	}
	all, _ := h.links.AddrList(nil, netlink.FAMILY_V4) // a list that changed meanwhile is read again at the next look
	return slices.ContainsFunc(all, func(a netlink.Addr) bool { return a.IP.String() == floating })
}

// part is one of the processes of an instance.
type part int

const (
	instance part = iota
	keeper
	service
)

// find returns the process of a part, or nil. Without systemd, each part is a child of the one before.
func (h *host) find(p part) *os.Process {
	if !h.running() {
		return nil
	}
	pid := h.instance.Process.Pid
	for range p {
		pid = child(pid)
	}
	if h.machine != nil {
		pid = h.findInUnits(p)
	}
	if pid == 0 {
		return nil
	}
	return must(os.FindProcess(pid))
}

// child returns the child of a process that is the keeper or the service, or 0.
func child(parent int) int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", parent))
	for _, list := range lists {
		pids, _ := os.ReadFile(list) // processes end at any time
		for pid := range strings.FieldsSeq(string(pids)) {
			line, _ := os.ReadFile("/proc/" + pid + "/cmdline")
			if strings.Contains(string(line), "keeper") && !strings.HasSuffix(string(line), "\x00starter\x00") ||
				strings.HasSuffix(string(line), serviceVerb+"\x00") {
				return must(strconv.Atoi(pid))
			}
		}
	}
	return 0
}
