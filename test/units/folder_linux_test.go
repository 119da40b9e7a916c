package units

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// The tests of this file deploy the program of docs/folder.md with the blocks that the guides print.

const (
	override  = unitFolder + "interlok-ha.service.d/override.conf"
	onServers = "Run it on servers"
)

// printed returns the blocks in the given language that a section of a guide has.
func printed(t testing.TB, page, heading, language string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")

	for _, match := range regexp.MustCompile("(?s)( *)```"+language+"(\n.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, strings.ReplaceAll(match[2], "\n"+match[1], "\n"))
	}
	if len(blocks) == 0 {
		t.Fatalf("the section %q of %s has no %s block", heading, page, language)
	}
	return blocks
}

// folderJob is a cluster of two candidates and a witness. The witness's machine also stands for the uploader's.
type folderJob struct {
	*cluster
	candidates []*machine.Machine
	uploader   *machine.Machine
}

// newFolderJob installs the guide's program, and makes the group and the folder. The user interlok-ha has another
// number on each machine. Only the uploader has mounted the folder yet.
func newFolderJob(t *testing.T) *folderJob {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	c := newCluster(t, 3)
	j := &folderJob{cluster: c, candidates: c.Machines[:2], uploader: c.Machines[2]}

	program := buildProgram(t, printed(t, "folder.md", "Build the job", "go")[0])
	steps := printed(t, "folder.md", onServers, "sh")
	c.each(func(m *machine.Machine) {
		m.Write("/usr/local/bin/shop", program)
		m.Write("/etc/fstab", machine.Shared+" /mnt/nas none bind,_netdev,noauto 0 0\n")
		m.Do("sh", "-ec", "chmod 755 /usr/local/bin/shop; mkdir -p /mnt/nas; rm /etc/interlok-ha/*")
		m.Do("sh", "-ec", fmt.Sprintf("usermod -u %d interlok-ha; groupmod -g %[1]d interlok-ha", 700+m.Number))
		m.Do("sh", "-ec", steps[0])
	})

	j.uploader.Do("sh", "-ec", "mount /mnt/nas; chmod 755 /mnt/nas; useradd --groups feeds uploader")
	j.uploader.Do("sh", "-ec", steps[1])
	return j
}

// buildProgram compiles one file of Go, and returns the content of the executable.
func buildProgram(t *testing.T, source string) string {
	path := filepath.Join(t.TempDir(), "shop")
	if err := os.WriteFile(path+".go", []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	lab.Do(t, "../..", "go", "build", "-trimpath", "-o", path, path+".go")

	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(program)
}

// found runs init with the arguments that name the service, and join on the other machines.
func (j *folderJob) found(service string) {
	a, b := j.candidates[0], j.candidates[1]
	peers := a.Addr() + "," + b.Addr() + "," + j.uploader.Addr()
	token := a.Do("sh", "-c", "interlok-ha init --cluster feeds --set failover.delay=1s --peers "+peers+" "+service)

	b.Do("sh", "-c", `echo "$0" | interlok-ha join`, token)
	j.uploader.Do("sh", "-c", `echo "$0" | interlok-ha join --witness`, token)
}

// roles waits until one candidate is master, and the other one could take over.
func (j *folderJob) roles() (master, slave *machine.Machine) {
	j.t.Helper()
	master, slave = j.candidates[0], j.candidates[1]
	lab.Wait(j.t, "there is a master with a successor", 4*soon, func() bool {
		master, slave = slave, master
		_, err := master.Run("interlok-ha", "is-master")
		return err == nil && waits(slave) && hasSuccessor(master)
	})
	return master, slave
}

// upload puts a file with the given rows into the folder in, as the uploader.
func (j *folderJob) upload(name string, rows ...string) {
	j.t.Helper()
	text := "item,price\n" + strings.Join(rows, "\n")
	const script = `cd /mnt/nas/feeds/in; echo "$1" >$0.part; mv $0.part $0`
	j.uploader.Do("runuser", "-u", "uploader", "--", "sh", "-ec", script, name, text)
}

// awaitFile waits until the job has moved a file to the folder done or error.
func (j *folderJob) awaitFile(folder, name string) {
	j.t.Helper()
	lab.Wait(j.t, name+" is in "+folder, 4*soon, func() bool {
		_, err := j.uploader.Run("sh", "-c", "ls /mnt/nas/feeds/$0/*/$1", folder, name)
		return err == nil
	})
}

// expectSent checks which items the program has sent since a machine has booted.
func (j *folderJob) expectSent(m *machine.Machine, want string) {
	j.t.Helper()
	m.Do("journalctl", "--sync")
	const list = `journalctl -o cat | sed -n 's/.* sending \(.*\) with the key.*/\1/p' | sort | xargs`
	if got := m.Do("sh", "-c", list); got != want {
		j.t.Errorf("%s has sent %q, want %q", m.Name(), got, want)
	}
}

// correct follows the guide for day.csv: the uploader edits the file, and root retries it on the master.
func (j *folderJob) correct(master *machine.Machine, mountPoint string) {
	j.t.Helper()
	edit, retry, _ := strings.Cut(strings.TrimSpace(printed(j.t, "folder.md", "Correct a file", "sh")[0]), "\n")
	j.uploader.Do("runuser", "-u", "uploader", "--", "sh", "-ec", "cd /mnt/nas; "+edit)
	master.Do("sh", "-ec", "cd "+mountPoint+"; "+retry)
	j.awaitFile("done", "day.csv")
}

func TestFolderJobOnAFileServer(t *testing.T) {
	j := newFolderJob(t)
	for _, m := range j.candidates {
		m.Write(override, printed(t, "folder.md", onServers, "ini")[0])
		m.Do("sh", "-ec", "systemctl daemon-reload; mount /mnt/nas")
	}
	j.found("-- /usr/local/bin/shop /mnt/nas/feeds")

	health := printed(t, "folder.md", onServers, "properties")[0]
	for _, m := range j.candidates {
		j.roles()
		m.Do("sh", "-ec", `echo "$0" >>/etc/interlok-ha/bootstrap.properties; systemctl restart interlok-ha`, health)
	}

	t.Log("The first master rejects a row, and its successor sends the corrected one.")
	master, slave := j.roles()
	j.upload("day.csv", "kettle,30", "cup,", "pot,12")
	j.awaitFile("error", "day.csv")
	j.expectSent(master, "kettle pot")

	master.PowerOff()
	j.upload("takeover.csv", "pan,9")
	j.awaitFile("done", "takeover.csv")
	j.correct(slave, "/mnt/nas")
	j.expectSent(slave, "cup pan")

	t.Log("After a power cut, both machines are up before the file server.")
	slave.PowerOff()
	for _, m := range j.candidates {
		m.Boot()
		m.Do("systemctl", "is-active", "interlok-ha")
		lab.Wait(t, m.Name()+" fails its health check", 2*soon, func() bool {
			return strings.Contains(string(statusOf(m).Instance.Unready), "health")
		})
	}
	for _, m := range j.candidates {
		m.Do("mount", "/mnt/nas")
	}
	j.upload("late.csv", "lid,2")
	j.awaitFile("done", "late.csv")

	t.Log("The master loses the mount.")
	master, slave = j.roles()
	master.Do("umount", "--lazy", "/mnt/nas")
	j.upload("moved.csv", "jug,5")
	j.awaitFile("done", "moved.csv")
	j.expectSent(slave, "jug")

	t.Log("The guide repairs the private folders that the unit's own umask has left.")
	j.uploader.Do("sh", "-ec", "cd /mnt/nas/feeds; chown -R 799:799 work done; chmod -R go=,g-s work done")
	j.upload("repaired.csv", "mug,3")
	j.uploader.Do("sh", "-ec", printed(t, "folder.md", onServers, "sh")[1])
	j.awaitFile("done", "repaired.csv")
}

func TestFolderJobOnASharedDisk(t *testing.T) {
	j := newFolderJob(t)
	for _, m := range j.candidates {
		m.Write(unitFolder+"srv-data.mount", "[Mount]\nWhat="+machine.Shared+"\nWhere=/srv/data\nOptions=bind\n")
		m.Write(unitFolder+"app.service", printed(t, "services.md", "A Go program with hooks", "ini")[0])
	}
	j.found("--unit srv-data.mount --unit app.service")

	master, slave := j.roles()
	j.upload("day.csv", "kettle,30", "cup,", "pot,12")
	j.awaitFile("error", "day.csv")
	j.expectSent(master, "kettle pot")

	master.Do("interlok-ha", "switchover", "--no-wait")
	j.awaitWork(slave, "running")
	j.correct(slave, "/srv/data")
	j.expectSent(slave, "cup")

	slave.Write(unitFolder+"app.service.d/user.conf", "[Service]\nUser=nobody\n")
	slave.Do("sh", "-ec", "systemctl daemon-reload; systemctl restart app")
	lab.Wait(t, "another user gets the remedy", soon, func() bool {
		return strings.Contains(slave.Do("journalctl", "-u", "app", "-o", "cat"), "set User=")
	})
}

func TestDoctorWarnsOfAPathBelowAMountPoint(t *testing.T) {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	m := newCluster(t, 1).Machines[0]
	m.Write("/etc/fstab", `tmpfs /mnt/local tmpfs defaults
tmpfs /mnt/my-nas tmpfs _netdev
tmpfs /mnt/my\040disk tmpfs nofail
tmpfs /mnt/up tmpfs _netdev
tmpfs /mnt/auto tmpfs x-systemd.automount
`)
	m.Do("sh", "-ec", "mkdir /mnt/up; mount /mnt/up; mkdir /mnt/up/a; ln -s /mnt/up/a /srv/link")

	warning := regexp.MustCompile(`below the mount point (.*?), so`)
	for entry, want := range map[string]string{
		"/var/lib/orders":  "",
		"/root/a":          "", // The machine mounts /root before systemd starts.
		"/mnt/local/a":     "",
		"/mnt/my-nas/":     "",
		"/mnt/my-nas2/a":   "",
		"/mnt/my-nas/a/b":  "/mnt/my-nas",
		"-/mnt/my-nas/a":   "/mnt/my-nas",
		`"/mnt/my disk/a"`: "/mnt/my disk",
		"/mnt/auto/a":      "/mnt/auto",
		"/mnt/up/a":        "/mnt/up",
		"/srv/link":        "/mnt/up",
	} {
		m.Write(override, "[Service]\nReadWritePaths="+entry+"\n")
		m.Do("systemctl", "daemon-reload")

		// Do also checks that the exit code stays 0.
		got := ""
		if match := warning.FindStringSubmatch(m.Do("interlok-ha", "doctor", "-o", "json")); match != nil {
			got = match[1]
		}
		if got != want {
			t.Errorf("for %s, doctor names the mount point %q, want %q", entry, got, want)
		}
	}
}
