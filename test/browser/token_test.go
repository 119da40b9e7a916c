//go:build linux

package browser

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// remoteAddress exists only in the network namespace of a test.
const remoteAddress = "192.0.2.1"

// withAPI adds the settings of an API on loopback that accepts the tests' token.
func withAPI(t *testing.T, set ...string) []string {
	t.Helper()
	return append(set, "failover.admin.listen=127.0.0.1:0", "failover.admin.token.file="+privateFile(t, []byte(token)))
}

// openUnlocked opens a dashboard by a link with the token, as `dev` prints one.
func (c *chromium) openUnlocked(url string) *page { return c.open(url + "/#token=" + token) }

// openView opens one view with the token.
func (c *chromium) openView(url, view string) *page {
	return c.open(url + "/#/" + view + "?token=" + token)
}

func privateFile(t *testing.T, content []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "private")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// checkToken enters the token as people paste it, and reloads the page.
func (p *page) checkToken() {
	p.expect("at('token').getBoundingClientRect().bottom < 250", "true")

	p.write("token", "“"+token+"”")
	p.see("token-note", "This token is wrong. Enter it without quotes.")
	p.expect("at('lost').hidden", "true")

	p.write("token", " \u00a0"+token+" ")
	p.see("token-note", "The token is accepted")
	p.reload()
	p.see("token-note", "The token is accepted")

	// Another tab has a token of its own.
	p.c.open(p.eval("location.href")).see("token-note", "Without the token")
}

// reload reloads the page, and waits until the new document has loaded.
func (p *page) reload() {
	p.eval("window.isOld = true")
	p.c.call(p.session, "Page.reload", map[string]any{}, nil)

	// The browser answers an evaluation with an error if it replaces the document meanwhile.
	lab.Wait(p.c.t, "the old document is gone", soon, func() bool {
		a := p.c.send(p.session, "Runtime.evaluate", map[string]any{"expression": "typeof window.isOld"})
		return a.Error == nil && strings.Contains(string(a.Result), `"undefined"`)
	})
	p.awaitTrue("true")
}

func TestTokenUnlocksTheDashboardOnANetworkAddressWithTLS(t *testing.T) {
	if !*browser || os.Geteuid() != 0 {
		t.Skip("needs -browser, chromium and root")
	}

	inside := newNamespace(t)
	cert, key, fingerprint := newCertificate(t)
	c := lab.New(t, "failover.delay=200", "failover.retries=15",
		"failover.admin.listen="+remoteAddress+":8710", "failover.admin.token.file="+privateFile(t, []byte(token)),
		"failover.admin.tls.cert="+cert, "failover.admin.tls.key="+key)
	a := c.Run(lab.Run{Name: "a", Prefix: inside, Command: []string{"env", "PASSWORD=hunter2", "sleep", "600"}})
	a.WaitState(admin.StateMaster, soon)

	t.Setenv("INTERLOK_HA_SOCKET", c.Socket("a"))
	program, err := profiler.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const id = "reset-ann@example.org"
	fail := func(context.Context) error { return errors.New("the mailbox is full") }
	_ = program.Workflow("mail", profiler.Attempts(1)).Deliver(t.Context(), id, fail) // It fails.

	// A visitor sees that there is a problem, but not what it is about.
	chrome := startChromiumIn(t, inside, "--ignore-certificate-errors-spki-list="+fingerprint)
	p := chrome.open("https://" + remoteAddress + ":8710")
	p.see("master", "a is master")
	p.see("problems", admin.ProblemInFlight)
	p.see("token-note", "Without the token")
	p.see("cache-note", "needs the token")
	p.see("caches", "FAILOVER_CACHE")
	if text := p.eval("document.body.textContent"); strings.Contains(text, id) || strings.Contains(text, "hunter2") {
		t.Errorf("the locked page shows a secret:\n%s", text)
	}
	p.fits()
	p.picture("locked")

	p.show("messages")
	p.see("found-note", "needs the token")
	p.write("token", "mistyped")
	p.see("token-note", "This token is wrong.")
	p.see("found-note", "the token is wrong")

	p.write("token", token)
	p.see("token-note", "is accepted")
	p.see("problems", id)
	p.see("found", id)
	p.show("profile")
	p.see("profile", "mail")
	p.show("cluster")
	p.see("facts", "hunter2")
	p.see("caches", "Memory")
	p.picture("unlocked")
}

// newNamespace makes a network that has only loopback and remoteAddress. It returns the words that run a command there.
func newNamespace(t *testing.T) (prefix []string) {
	t.Helper()
	ip := func(args ...string) {
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v: %s", args, err, out)
		}
	}

	name := lab.Namespaces()
	ip("netns", "add", name)
	t.Cleanup(func() { ip("netns", "del", name) })
	ip("-n", name, "link", "set", "lo", "up")
	ip("-n", name, "address", "add", remoteAddress+"/32", "dev", "lo")
	return []string{"ip", "netns", "exec", name}
}

// newCertificate returns the files of a certificate for remoteAddress, and the fingerprint by which chromium trusts it.
func newCertificate(t *testing.T) (certFile, keyFile, fingerprint string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	template := &x509.Certificate{
		IPAddresses: []net.IP{net.ParseIP(remoteAddress)},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().AddDate(0, 6, 0),
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, privateErr := x509.MarshalPKCS8PrivateKey(key)
	public, publicErr := x509.MarshalPKIXPublicKey(key.Public())
	if err := errors.Join(certErr, privateErr, publicErr); err != nil {
		t.Fatal(err)
	}

	certFile = privateFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	keyFile = privateFile(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	sum := sha256.Sum256(public)
	return certFile, keyFile, base64.StdEncoding.EncodeToString(sum[:])
}
