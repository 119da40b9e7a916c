package install

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// cloud gives a machine a public interface with the default route, on which multicast reaches nobody, and a
// firewall that admits nothing. %d is the machine's number.
const cloud = `ip link add pub0 type veth peer name pub1; ip link set pub1 up; ip link set pub0 up
ip addr add 198.51.100.%d/24 dev pub0; ip route add default dev pub0; ip route replace 224.0.0.0/4 dev pub0
nft 'add table inet filter; add chain inet filter input { type filter hook input priority filter; policy drop; }'
nft 'add rule inet filter input iif lo accept; add rule inet filter input ct state established,related accept'
nft 'add rule inet filter input tcp dport 80 accept'`

// fails runs a shell command that has to fail, and to print the given pattern.
func fails(t *testing.T, m *machine.Machine, command, pattern string) {
	t.Helper()
	if out, err := m.Run("sh", "-c", command); err == nil || !regexp.MustCompile(pattern).MatchString(out) {
		t.Fatalf("%s on %s: %v, want a failure with %q:\n%s", command, m.Name(), err, pattern, out)
	}
}

// admit runs the commands for the firewall that init or join has printed.
func admit(m *machine.Machine, printed string) {
	for line := range strings.Lines(printed) {
		if strings.HasPrefix(line, "  nft ") {
			m.Do("sh", "-c", line)
		}
	}
}

// diagnosed waits until doctor passes, or until it fails with the given pattern if there is one.
func diagnosed(t *testing.T, m *machine.Machine, pattern string) {
	t.Helper()
	var out string
	defer func() { t.Logf("doctor on %s:\n%s", m.Name(), out) }()
	lab.Wait(t, "doctor on "+m.Name()+" says "+pattern, 2*time.Minute, func() bool {
		var err error
		out, err = m.Run("interlok-ha", "doctor")
		return (err == nil) == (pattern == "") && regexp.MustCompile(pattern).MatchString(out)
	})
}

// threeCommands sets up nginx on a and b, and w as their witness, and makes the ordinary mistakes on the way.
func threeCommands(t *testing.T, a, b, w *machine.Machine) {
	t.Helper()
	two := "interlok-ha init --cluster web --peers " + a.Addr() + "," + b.Addr()
	three := two + "," + w.Addr()
	for _, m := range []*machine.Machine{a, b} {
		m.Write("/var/www/html/index.html", m.Name())
	}
	a.Do("systemctl", "enable", "--now", "nginx")

	const files = "cat /etc/interlok-ha/* /etc/default/interlok-ha; find /etc/systemd/system"
	before := a.Do("sh", "-c", files)
	fails(t, a, two+" --unit nginx", "two machines cannot tell")
	fails(t, w, two+",10.231.8.33 --unit nginx", "has none of the addresses")
	fails(t, a, three+" --unit ngnix", "ngnix.service")
	fails(t, a, three+" --address 172.16.0.10", "in no network of this machine")
	fails(t, a, "cp /bin/true /root; "+three+" -- /root/true", "hides home")
	if after := a.Do("sh", "-c", files); after != before {
		t.Fatalf("a refused init has changed\n%s\nto\n%s", before, after)
	}

	printed := a.Do("sh", "-c", "umask 077; "+three+" --unit nginx.service")
	t.Log(printed)
	token := regexp.MustCompile(`ilha1-\S+`).FindString(printed)
	b.Write("/root/token", token)
	w.Write("/root/token", token)
	fails(t, b, "head -c 200 /root/token | interlok-ha join", "incomplete")
	joined := b.Do("sh", "-c", "interlok-ha join </root/token")
	if note := "hands to another daemon"; !strings.Contains(printed, note) || !strings.Contains(joined, note) {
		t.Errorf("init or join does not say what unit setup cannot see; join says:\n%s", joined)
	}
	diagnosed(t, b, "FAIL +"+a.Addr()+" +no answer at UDP 2710, UDP 2711, TCP 2711")
	admit(a, printed)
	diagnosed(t, b, "FAIL +"+a.Addr()+" +it gets no answer from this machine at UDP 2710, UDP 2711, TCP 2711")
	admit(b, joined)

	// A second init with a key of its own makes a second cluster. Its command shows that systemd passes each word
	// on as it is.
	command := []string{"/bin/echo", `a 'b' "c" \d $HOME ${HOME} %n ` + "`e`", "", ";"}
	w.Do("sh", "-c", "rm /etc/interlok-ha/*; interlok-ha keygen --out /etc/interlok-ha/key\n"+
		"chown interlok-ha /etc/interlok-ha/key")
	admit(w, w.Do(append(strings.Fields(three+" --"), command...)...))
	got := w.Do("sh", "-c", "cat /proc/$(systemctl show -P MainPID interlok-ha)/cmdline")
	if !strings.HasSuffix(got, "--\x00"+strings.Join(command, "\x00")+"\x00") {
		t.Errorf("the instance was started as %q", got)
	}
	diagnosed(t, w, "FAIL +"+a.Addr()+" +it has another key")
	fails(t, w, "interlok-ha join --witness </root/token", "has another key than the token")
	w.Do("sh", "-ec", "interlok-ha leave --purge --yes; interlok-ha join --witness </root/token")
	diagnosed(t, a, "")

	w.Do("sh", "-c", "chown root /etc/interlok-ha/key; systemctl disable interlok-ha\n"+
		"sed -i 's/^failover.quorum.*/failover.quorum = 3/' /etc/interlok-ha/bootstrap.properties")
	diagnosed(t, w, `(?s)run chown interlok-ha .*will not after a reboot.*failover.quorum is "2" there and "3" here`)
	w.Do("sh", "-c", "chown interlok-ha /etc/interlok-ha/key; systemctl enable interlok-ha\n"+
		"sed -i 's/^failover.quorum.*/failover.quorum = 2/' /etc/interlok-ha/bootstrap.properties")

	// The cluster has had a master, so the token is another one, which founds none.
	if again := a.Do("sh", "-c", three+" --unit nginx.service"); !strings.Contains(again, "nothing to change") ||
		!strings.Contains(again, "ilha1-") || strings.Contains(again, token) {
		t.Errorf("a second init says:\n%s", again)
	}
	for _, m := range []*machine.Machine{a, b, w} {
		if strings.Contains(m.Do("journalctl", "-o", "cat"), token[:40]) {
			t.Errorf("the token is in the journal of %s", m.Name())
		}
	}
}

// nginxFailsOver cuts the power of the machine that serves the page, and returns the one that takes over.
func nginxFailsOver(t *testing.T, a, b, w *machine.Machine) *machine.Machine {
	t.Helper()
	serves := func(m *machine.Machine) bool {
		page, _ := w.Run("curl", "-sm1", fmt.Sprintf("http://%s/", m.Addr()))
		return page == m.Name()
	}
	diagnosed(t, w, "")
	lab.Wait(t, "one machine serves the page", time.Minute, func() bool {
		a, b = b, a
		return serves(a) && !serves(b)
	})
	a.PowerOff()
	lab.Wait(t, "the other machine serves the page", time.Minute, func() bool { return serves(b) })
	return b
}
