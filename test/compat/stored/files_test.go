//go:build linux

package stored

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/clone"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/witness"
)

// database is a witness's database in memory.
type database struct{ witness.State }

func (d *database) Read(context.Context) (witness.State, error) { return d.State, nil }

func (d *database) Swap(_ context.Context, old, value string) (witness.State, error) {
	if d.Value == old {
		d.Value = value
	}
	return d.State, nil
}

func (*database) Close() error { return nil }

// registerFields has the fields of a witness's register that must never get lost.
type registerFields struct {
	ID, Holder, Name, Life, Server string
	Epoch, Reign                   uint64
}

func parseRegister(t *testing.T, value string) (r registerFields) {
	t.Helper()
	if err := json.Unmarshal([]byte(value), &r); err != nil || r.Holder == "" {
		t.Fatalf("the register %s has no holder, or the error %v", value, err)
	}
	return r
}

func TestRegistersKeepTheirVotes(t *testing.T) {
	for _, path := range recordings(t, "register.json") {
		t.Run(releaseOf(path), func(t *testing.T) {
			value := strings.TrimSpace(string(must(os.ReadFile(path))))
			want := parseRegister(t, value)
			if want.Server == "" { // Such a register belongs to whichever server has it.
				want.Server = "any server"
			}
			db := &database{witness.State{Value: value, Life: want.Life, Server: want.Server}}

			said, err := register.Look(t.Context(), db)
			if err != nil || !strings.Contains(shell.Target{}.Sprint(said), want.Holder) {
				t.Errorf("Look = %v, %v, want the holder %s", said, err, want.Holder)
			}

			// Init decodes the register and writes it again.
			_, err = register.Init(t.Context(), db)
			if got := parseRegister(t, db.Value); err != nil || got != want {
				t.Errorf("Init leaves %+v and the error %v, want %+v", got, err, want)
			}
		})
	}
}

// systemd runs the commands of the installed drop-ins at each start and stop of the instance, and an upgrade does not
// rewrite them.
func TestCommandsOfDropInsWork(t *testing.T) {
	system.Test(t)
	const installed = "/usr/bin/interlok-ha"
	ownCommand := regexp.MustCompile(`(?m)^Exec\w+=[-+]*(.*` + installed + `.*)$`)

	for _, units := range recordings(t, "units") {
		t.Run(releaseOf(units), func(t *testing.T) {
			folder := t.TempDir()
			check(os.CopyFS(folder, os.DirFS(units)))
			relocate := strings.NewReplacer(
				installed, lab.Binary(), "/etc/systemd/system", folder, "systemctl", "false", "$$", "$")

			recorded := filesIn(folder)
			commands := ownCommand.FindAllStringSubmatch(recorded, -1)
			if len(commands) == 0 {
				t.Fatal("the drop-ins have no command of the program")
			}
			for _, command := range commands {
				lab.Do(t, folder, "sh", "-c", relocate.Replace(command[1]))
			}

			// One command changes the timer if the program rejects `unit stop --deletes-stamps`.
			if got := filesIn(folder); got != recorded {
				t.Errorf("the commands have changed the files to\n%s\nwant\n%s", got, recorded)
			}
		})
	}
}

// filesIn returns the names and the contents of all files below a folder.
func filesIn(folder string) (all string) {
	check(filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all += "# " + d.Name() + "\n" + string(must(os.ReadFile(path)))
		}
		return err
	}))
	return all
}

func TestTokensAreAccepted(t *testing.T) {
	system.Test(t)
	for _, path := range recordings(t, "token") {
		t.Run(releaseOf(path), func(t *testing.T) {
			home := t.TempDir()
			states := filepath.Join(home, "interlok-ha", "shop")
			check(os.MkdirAll(states, 0o700))

			// join probes the peers, so it gets no network. It must not be root, whose state would be in /var/lib.
			join := exec.Command("unshare", "--net", "--map-user=1000", "--map-group=1000",
				lab.Binary(), "join", "--dir", filepath.Join(home, "settings"))
			join.Env = []string{"HOME=" + home, "XDG_STATE_HOME=" + home, "XDG_RUNTIME_DIR=" + home}
			join.Stdin = bytes.NewReader(must(os.ReadFile(path)))
			output(t, join)

			settings := string(must(os.ReadFile(filepath.Join(home, "settings", "bootstrap.properties"))))
			if !strings.Contains(settings, "192.0.2.3") {
				t.Errorf("the settings lack the peers of the token:\n%s", settings)
			}

			// With a token that has no cluster id, a new directory could hide the machine's state of that cluster.
			hasID := releaseOf(path) != "0.2.0"
			if made := must(os.ReadDir(states)); (len(made) > 0) != hasID {
				t.Errorf("join has made the state directories %v, want one: %v", made, hasID)
			}
		})
	}
}

func TestKeysStayWithTheirMachines(t *testing.T) {
	otherCards := []string{"00:00:5e:00:53:02"}
	for _, path := range recordings(t, "key.machine") {
		t.Run(releaseOf(path), func(t *testing.T) {
			key := strings.TrimSuffix(path, ".machine")
			for _, m := range []clone.Machine{
				{Host: recordedMachine.Host, Cards: otherCards},
				{Host: "renamed", Cards: recordedMachine.Cards},
			} {
				if err := m.Check(key); err != nil {
					t.Errorf("the machine %v is refused: %v", m, err)
				}
			}

			if m := (clone.Machine{Host: "clone", Cards: otherCards}); m.Check(key) == nil {
				t.Errorf("the machine %v is accepted, want it refused", m)
			}
		})
	}
}

func TestRecordingsNameNoMachine(t *testing.T) {
	// These are the folders of record.sh, and those that are the same on each machine with the package. The last
	// one is the beginning of an idempotency key.
	neutral := regexp.MustCompile(`^/(srv|bin|dev/null|usr/bin|etc/systemd/system|run/interlok.ha|sys/fs/cgroup|` +
		`var/lib/systemd|sales/open-caf)\b`)
	absolutePath := regexp.MustCompile(`[ "'=](/[a-z]+/[\w./-]*)|(/(?:home|root|tmp|work|Users)/[\w./-]*)`)
	hostname := must(os.Hostname())
	host := regexp.MustCompile(`\b` + regexp.QuoteMeta(hostname) + `\b`)
	isDistinctive := len(hostname) >= len("localhost") && hostname != "interlok-ha"

	for _, path := range recordings(t, "*") {
		if strings.HasPrefix(path, "testdata/shop") {
			continue
		}

		text := contentOf(path)
		for _, found := range absolutePath.FindAllStringSubmatch(linesWithSlash(text), -1) {
			if name := found[1] + found[2]; !neutral.MatchString(name) {
				t.Errorf("%s has the path %s", path, name)
			}
		}
		if isDistinctive && strings.Contains(text, hostname) && host.MatchString(text) {
			t.Errorf("%s has the name of this host", path)
		}
	}
}

// linesWithSlash returns the lines of a text that can have a path. A zero byte ends a line too. A regular expression
// would take seconds for the whole of the archives.
func linesWithSlash(text string) string {
	var lines []string
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == 0 || r == '\n' }) {
		if strings.Contains(line, "/") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// contentOf returns the content of a file or a folder, without any compression.
func contentOf(path string) string {
	if !strings.HasSuffix(path, ".gz") {
		return filesIn(path)
	}
	return string(must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(path))))))))
}

// A release is recorded once its version is set, and before it gets its tag.
func TestThisReleaseIsRecorded(t *testing.T) {
	if _, err := os.Stat(filepath.Join("testdata", release.Version, "voters.txt")); err != nil {
		t.Errorf("%v; run record.sh with a commit that has the version %s", err, release.Version)
	}
}
