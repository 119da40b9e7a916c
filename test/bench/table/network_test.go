//go:build linux

package table

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// machine is a network namespace. The zero value is the test's own, with its loopback interface.
type machine struct{ namespace, card, addr string }

// prefix returns the words that run a command on the machine.
func (m machine) prefix() []string {
	if m.namespace == "" {
		return nil
	}
	return []string{"ip", "netns", "exec", m.namespace}
}

func (m machine) command(words ...string) *exec.Cmd {
	words = slices.Concat(m.prefix(), words)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// do runs a command whose arguments have no spaces, and returns its output.
func (m machine) do(t *testing.T, format string, args ...any) string {
	cmd := m.command(strings.Fields(fmt.Sprintf(format, args...))...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// network places the master or primary and its caller on near, and the other copies on far. Those exchange nothing
// for which a commit waits. In the zero value everything runs on one machine.
type network struct{ near, far machine }

// newNetwork joins two namespaces by a link with the given round trip, and prints what ping measures.
func newNetwork(t *testing.T, roundTrip time.Duration) network {
	var host machine
	name := lab.Namespaces()
	n := network{machine{name + "near", "near", "192.0.2.1"}, machine{name + "far", "far", "192.0.2.2"}}
	for _, m := range []machine{n.near, n.far} {
		host.do(t, "ip netns add %s", m.namespace)
		t.Cleanup(func() { host.do(t, "ip netns del %s", m.namespace) })
	}
	tool := n.addLink(t, roundTrip)
	n.near.do(t, "ip link set far netns %s", n.far.namespace)
	for _, m := range []machine{n.near, n.far} {
		m.do(t, "ip link set lo up")
		m.do(t, "ip addr add %s/24 dev %s", m.addr, m.card)
		m.do(t, "ip link set %s up", m.card)
	}
	n.near.do(t, "ping -c 1 -w 10 %s", n.far.addr) // The first packet also waits for ARP.
	_, times, _ := strings.Cut(n.near.do(t, "ping -q -A -c 100 %s", n.far.addr), "rtt ")
	fmt.Printf("With %s, the round trip is %s", tool, times)
	return n
}

// addLink creates both ends of the link on near, and returns what delays the packets. The whole delay is in one
// direction, because wirefilter sleeps for whole milliseconds.
func (n network) addLink(t *testing.T, roundTrip time.Duration) (tool string) {
	ms := fmt.Sprint(roundTrip.Milliseconds())
	n.near.do(t, "ip link add near type veth peer name far")
	if n.near.command("tc", "qdisc", "add", "dev", "near", "root", "netem", "delay", ms+"ms").Run() == nil {
		return "netem"
	}
	n.near.do(t, "ip link del near")
	wire := n.near.command("wirefilter", "-v", tapFile(t, "near")+":"+tapFile(t, "far"), "-d", "LR"+ms)
	wire.Stderr = os.Stderr
	_, err := wire.StdinPipe() // The program ends when its input does.
	if err == nil {
		err = wire.Start()
	}
	if err != nil {
		t.Fatalf("this kernel lacks netem, so install vde-wirefilter: %v", err)
	}
	t.Cleanup(func() { _, _ = wire.Process.Kill(), wire.Wait() })
	lab.Wait(t, "wirefilter has created the link", 10*time.Second, func() bool {
		return n.near.command("ip", "link", "show", "far").Run() == nil
	})
	return "wirefilter"
}

// tapFile returns a file with the URL of a tap device, because wirefilter splits its argument at the first colon.
func tapFile(t *testing.T, card string) string {
	file := filepath.Join(t.TempDir(), card)
	if err := os.WriteFile(file, []byte("tap://"+card+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
