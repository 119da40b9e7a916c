package systemd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
)

// machineWith stands in for systemd.
type machineWith []Unit

func (m machineWith) Unit(_ context.Context, name string) (*Unit, error) {
	for _, u := range m {
		if u.Name == name {
			u.LoadState = "loaded"
			return &u, nil
		}
	}
	return &Unit{Name: name, LoadState: "not-found"}, nil
}

func names(list string) []string { return strings.Fields(list) }

func runs(lines ...string) (list []Command) {
	for _, line := range lines {
		list = append(list, Command{Args: names(strings.TrimPrefix(line, "-")), MayFail: line[0] == '-'})
	}
	return list
}

func app(change func(u *Unit)) Unit {
	u := Unit{Name: "app.service", Type: "simple", Start: runs("/bin/app")}
	change(&u)
	return u
}

func pulling(list string) Unit { return app(func(u *Unit) { u.Pulls = names(list) }) }

func remaining(kind, command string) Unit {
	return app(func(u *Unit) { u.Type, u.RemainAfterExit, u.Start = kind, true, runs(command) })
}

func disk(change func(u *Unit)) Unit {
	u := Unit{Name: "srv.mount", Mount: Mount{Where: "/srv", What: "/dev/sdb", Defined: true}}
	change(&u)
	return u
}

func TestPlan(t *testing.T) {
	db := Unit{Name: "db.service", Type: "notify", Start: runs("/bin/db")}
	enabled := db
	enabled.PulledBy = names("app.service multi-user.target")
	srv := disk(func(*Unit) {})
	for _, tt := range []struct {
		what, listed, members string
		finding               string // the start is "refused" or "limit", and the rest a part of the text
		units                 machineWith
	}{
		{"what the machine provides", "app.service", "app.service", "", machineWith{
			pulling("network-online.target systemd-networkd.service tmp.mount gone.service a.slice"),
			{Name: "network-online.target", Special: true},
			{Name: "systemd-networkd.service"},
			{Name: "tmp.mount", Mount: Mount{Where: "/tmp", Defined: true}},
		}},
		{"a service that stands for others", "all.service", "db.service all.service", "", machineWith{db, {
			Name: "all.service", Type: "oneshot", Start: runs("/bin/true"), Parts: names("db.service"),
			After: names("db.service"),
		}}},
		{"a service that stands for nothing", "app.service", "app.service", "limit starts nothing",
			machineWith{remaining("oneshot", "/bin/true")}},
		{"the same beside a disk", "srv.mount app.service", "srv.mount app.service", "limit starts nothing",
			machineWith{srv, remaining("oneshot", "/bin/true")}},
		{"a target in a target", "a.target", "a.target b.target db.service", "", machineWith{
			{Name: "a.target", Pulls: names("b.target")}, {Name: "b.target", Pulls: names("db.service")}, db,
		}},
		{"a part that is missing", "a.target", "a.target db.service", "limit will not start gone.service",
			machineWith{{Name: "a.target", Pulls: names("db.service gone.service")}, db}},
		{"a helper that nothing would stop", "app.service", "app.service", "refused pulls in db.service",
			machineWith{pulling("db.service"), db}},
		{"a helper that is named", "app.service db.service", "app.service db.service", "",
			machineWith{pulling("db.service"), db}},
		{"a helper that each machine runs", "app.service", "app.service", "limit pulls in db.service",
			machineWith{pulling("db.service"), enabled}},
		{"a disk that is not named", "app.service", "app.service", "refused pulls in srv.mount",
			machineWith{pulling("srv.mount"), srv}},
		{"a disk comes first", "app.service srv.mount", "srv.mount app.service", "", machineWith{pulling(""), srv}},
		{"a disk that is checked", "srv.mount", "srv.mount", "refused systemd-fsck@",
			machineWith{disk(func(u *Unit) { u.Pulls = names("systemd-fsck@dev-sdb.service") })}},
		{"a disk in fstab", "srv.mount", "srv.mount", "refused noauto",
			machineWith{disk(func(u *Unit) { u.Mount.Auto = true })}},
		{"a lazy unmount", "srv.mount", "srv.mount", "refused LazyUnmount",
			machineWith{disk(func(u *Unit) { u.Mount.Lazy = true })}},
		{"an automount", "srv.mount", "srv.mount", "refused automount",
			machineWith{disk(func(u *Unit) { u.PulledBy = names("srv.automount") })}},
		{"a login session", "app.service", "app.service", "refused PAMName",
			machineWith{app(func(u *Unit) { u.PAMName = "login" })}},
		{"a daemon whose end is hidden", "app.service", "app.service", "refused RemainAfterExit=",
			machineWith{app(func(u *Unit) { u.RemainAfterExit = true })}},
		{"an init script", "app.service", "app.service", "", machineWith{remaining("forking", "/bin/sh -c app &")}},
		{"a start script", "app.service", "app.service", "limit Type=forking",
			machineWith{remaining("oneshot", "/bin/sh -c app &")}},
		{"a job", "app.service", "app.service", "", machineWith{remaining("oneshot", "/bin/sh -c a 2>&1 && b")}},
		{"a unit that refuses a stop", "app.service", "app.service", "refused RefuseManualStop",
			machineWith{app(func(u *Unit) { u.NoManual = true })}},
		{"a unit that nothing needs", "app.service", "app.service", "refused StopWhenUnneeded",
			machineWith{app(func(u *Unit) { u.OnlyIfNeeded = true })}},
		{"a second command", "app.service", "app.service", "refused next ExecStart=",
			machineWith{app(func(u *Unit) { u.Start = runs("-/bin/a", "/bin/b") })}},
		{"a last command that may fail", "app.service", "app.service", "",
			machineWith{app(func(u *Unit) { u.Start = runs("/bin/a", "-/bin/b") })}},
		{"a unit for each connection", "a.socket", "a.socket", "refused Accept=no",
			machineWith{{Name: "a.socket", Accept: true}}},
		{"a timer", "a.timer", "a.timer db.service", "limit Persistent=",
			machineWith{{Name: "a.timer", Triggers: names("db.service")}, db}},
		{"a part of the machine", "dbus.service", "dbus.service", "refused belongs to the machine",
			machineWith{{Name: "dbus.service"}}},
	} {
		p, err := NewPlan(t.Context(), tt.units, names(tt.listed))
		if err != nil {
			t.Fatalf("%s: NewPlan failed: %v", tt.what, err)
		}
		if got := Names(p.Members); !slices.Equal(got, names(tt.members)) {
			t.Errorf("%s: the members are %v, want %s", tt.what, got, tt.members)
		}
		if !finds(p.Findings, tt.finding) {
			t.Errorf("%s: %+v, want %q", tt.what, p.Findings, tt.finding)
		}
	}
}

func TestARefusedHelperIsDisabledOnlyIfThatWorks(t *testing.T) {
	const disable = "systemctl disable --now helper.service"
	for _, c := range []struct {
		listed, enabledFor string
		want               bool
	}{
		{"app.service", "app.service", true},
		{"app.service", "", false}, // The file of app.service has the Wants=.
		{"app.service helper.service", "app.service", false},
	} {
		helper := remaining("simple", "/bin/helper")
		helper.Name = "helper.service"
		helper.PulledBy = names("app.service")
		helper.EnabledFor = names(c.enabledFor)
		daemon := pulling("helper.service")
		daemon.Parts = daemon.Pulls

		plan, err := NewPlan(t.Context(), machineWith{daemon, helper}, names(c.listed))
		if err != nil {
			t.Fatal(err)
		}
		if got := plan.Refusals(); len(got) != 1 || strings.Contains(got[0].Remedy, disable) != c.want {
			t.Errorf("%+v: the refusals are %v, want one, which advises %q: %v", c, got, disable, c.want)
		}
	}
}

func TestOnlyANewUnitIsRefusedBecauseItHasFailed(t *testing.T) {
	slice := SliceOf("interlok-ha.service")
	failed := app(func(u *Unit) { u.HasFailed = true })
	prepared := failed
	prepared.Slice = slice
	prepared.Conditions = []string{CgroupOf(slice).Gate}
	works := pulling("")

	plan := Plan{Members: []Member{{Unit: &works}, {Unit: &prepared}, {Unit: &failed}}}
	got := plan.Failed(slice)
	if len(got) != 1 || !got[0].Refusal || !strings.Contains(got[0].Remedy, "systemctl reset-failed app.service") {
		t.Errorf("the findings are %v, want one refusal that advises reset-failed", got)
	}
}

func finds(list []Finding, want string) bool {
	if want == "" {
		return len(list) == 0
	}
	kind, text, _ := strings.Cut(want, " ")
	return len(list) == 1 && list[0].Refusal == (kind == "refused") && strings.Contains(list[0].String(), text)
}

func TestEscapes(t *testing.T) {
	for _, tt := range []struct{ command, script, finding string }{
		{"/bin/su - app -c run", "", "refused `su`"},
		{"/bin/sh -ec cd /srv && exec nohup su app", "", "refused `su`"},
		{"/bin/bash -c su app", "", "refused `su`"},
		{"/opt/start", "#!/bin/sh\nstart() {\n\tsu - app \\\n -c run\n}\n", "refused `su`"},
		{"/opt/start", "#!/bin/sh\n# su - app\necho do not su here\nsum x # ; su\n", ""},
		{"/bin/app --locale su --with docker run", "", ""},
		{"/sbin/runuser -l app -c run", "", "refused `runuser -l`"},
		{"/sbin/runuser -u app -- run", "", ""},
		{"/usr/bin/sudo -u app run", "", "limit `sudo`"},
		{"/usr/bin/docker compose -f x.yml up -d", "", "refused `docker up`"},
		{"/usr/bin/podman run --rm app", "", "refused `podman run`"},
		{"/usr/bin/podman run --name=a --cgroups=split -d app", "", ""},
		{"/opt/start", "#!/bin/sh\ncase $1 in\nstart) su - app -c run ;;\nesac\n", "refused `su`"},
		{"/usr/sbin/service nginx start", "", "refused `service start`"},
		{"/bin/mount /dev/sdb /srv", "", "refused `mount`"},
		{"/bin/mount /dev/sdb /srv/nfs", "", "refused `mount`"},
		{"/bin/mount /dev/sdb /var/lib/bind", "", "refused `mount`"},
		{"/bin/mount -t proc proc /srv/jail/proc", "", ""},
		{"/bin/mount -o ro,remount /srv", "", ""},
		{"/bin/mount filer:/data /srv", "", ""},
		{"/opt/start", "#!/bin/sh\nmount /srv\n", "limit `mount`"},
		{"/opt/start", "#!/bin/sh\nmount | grep srv\nmount --bind /a /b\n", ""},
		{"/opt/start", "#!/bin/sh\necho /opt/job | at now + 1 minute\n", "limit `at now`"},
		{"/opt/start", "#!/bin/sh\nexec \"$DOCKER\" run app\n", "limit $DOCKER"},
		{"/opt/start", "#!/bin/sh\n${COMPOSE} -f x.yml up -d\n", "limit ${COMPOSE}"},
		{"/usr/bin/nerdctl run app", "", "refused `nerdctl run`"},
		{"/usr/bin/virsh -c qemu:///system start vm", "", "refused `virsh start`"},
		{"/opt/start", "#!/bin/sh\npg_ctlcluster 15 main start\n", "limit `pg_ctlcluster start`"},
		{"/bin/sh -c /etc/init.d/app start; work", "", "limit `/etc/init.d/app start`"},
		{"/opt/start", "#!/bin/sh\npg_ctlcluster --foreground 15 main start\n", ""},
		{"/usr/bin/pg_ctlcluster 15 main start", "", ""},
		{"/etc/init.d/app start", "#!/bin/sh\ncase $1 in\nrestart) /etc/init.d/app start ;;\nesac\n", ""},
		{"/usr/bin/systemctl start other", "", "refused `systemctl start`"},
		{"/opt/start", "#!/bin/sh\nsystemctl restart rsyslog\n", "limit `systemctl restart`"},
	} {
		u := app(func(u *Unit) { u.Start = []Command{{Args: names(tt.command), Script: tt.script}} })
		if p, _ := NewPlan(t.Context(), machineWith{u}, names(u.Name)); !finds(p.Findings, tt.finding) {
			t.Errorf("%s %q: %+v, want %q", tt.command, tt.script, p.Findings, tt.finding)
		}
	}
}

func TestScriptsAreRead(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"inner": "#!/bin/bash\nsu app\n", "outer": "#!/bin/sh\n" + dir + "/inner &\n", "bare": "su app\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for command, finding := range map[string]string{
		"/usr/bin/env A=1 DIR/inner": "refused `su`", "/bin/sh DIR/bare": "refused `su`", "DIR/outer": "limit `su`",
		"/bin/app DIR/bare": "",
	} {
		u := app(func(u *Unit) { u.Start = runs(strings.ReplaceAll(command, "DIR", dir)) })
		u.Start[0].readScripts()
		if p, _ := NewPlan(t.Context(), machineWith{u}, names(u.Name)); !finds(p.Findings, finding) {
			t.Errorf("%s: %+v, want %q", command, p.Findings, finding)
		}
	}
}

func TestOnlyBlockDevicesNeedAFence(t *testing.T) {
	fenced := &config.Settings{Fence: names("fence"), Election: config.Election{Quorum: 2}}
	for mount, needs := range map[string]bool{
		"/dev/sdb ext4 rw": true, "UUID=1 auto rw": true, "/srv/a.img ext4 loop": true, "/dev/sdb fuse.ntfs rw": true,
		"pool/data zfs rw": true, "/dev/disk/by-path/ip-a:/1 auto rw": true,
		"a:/srv nfs4 rw": false, "a:/srv auto rw": false, "//a/b cifs rw": false, "/srv/a none bind": false,
	} {
		f := names(mount)
		u := disk(func(u *Unit) { u.Mount.What, u.Mount.Type, u.Mount.Options = f[0], f[1], f[2:] })
		p := Plan{Members: []Member{{Unit: &u}}}
		if got := len(p.CheckSettings(&config.Settings{})) > 0; got != needs || len(p.CheckSettings(fenced)) > 0 {
			t.Errorf("%s: refused without a fence: %v; with one: %v", mount, got, p.CheckSettings(fenced))
		}
	}
}

func TestMachine(t *testing.T) {
	for _, tt := range []struct {
		Machine
		uid, finding string
	}{
		{Machine{Systemd: "252.38-1", Polkit: "122"}, "9", ""},
		{Machine{Systemd: "v257", Polkit: "0.117"}, "9", ""},
		{Machine{Systemd: "249", Polkit: "0.105"}, "9", "refused polkit"},
		{Machine{Systemd: "249"}, "9", "refused polkit"},
		{Machine{Systemd: "249"}, "0", ""},
		{Machine{Systemd: "239 (239-82.el8)"}, "0", "refused older"},
		{Machine{Systemd: "252", Cgroup: context.Canceled}, "0", "refused 5.14"},
		{Machine{Systemd: "252", SELinux: true}, "0", "limit untested"},
	} {
		if got := tt.Findings(&Instance{UID: tt.uid}); !finds(got, tt.finding) {
			t.Errorf("the findings for %+v and the user %s = %+v, want %q", tt.Machine, tt.uid, got, tt.finding)
		}
	}
}

// TestNeedsStay checks that a second setup keeps what the first has given to the instance's unit.
func TestNeedsStay(t *testing.T) {
	s := &config.Settings{Workload: config.Workload{StopTimeout: time.Minute}}
	i := &Instance{Name: "interlok-ha.service", stopTimeout: 30 * time.Second}
	first := Setup{Plan: &Plan{}, Instance: i, Needs: i.Needs(s)}.instanceDropIn("a.service", "")
	i.stopTimeout = 150 * time.Second
	second := Setup{Plan: &Plan{}, Instance: i, Needs: i.Needs(s)}.instanceDropIn("a.service", first)
	if !strings.HasSuffix(first, "\nTimeoutStopSec=150\n") || second != first {
		t.Errorf("first:\n%s\nsecond:\n%s", first, second)
	}
}

// TestSliceOf checks that the slice is one that run accepts, whatever the unit of an instance is called.
func TestSliceOf(t *testing.T) {
	for instance, want := range map[string]string{
		"interlok-ha.service":        "interlok_ha.slice",
		"interlok-ha@a-b.service":    "interlok_ha_a_b.slice",
		`interlok-ha@a\x2db.service`: "interlok_ha_a_x2db.slice",
		"system.service":             "interlok_ha_system.slice",
	} {
		if got := SliceOf(instance); got != want {
			t.Errorf("%s: %s, want %s", instance, got, want)
		}
	}
}

func TestStrays(t *testing.T) {
	const slice = "interlok_ha.slice"
	var s strays
	s.recordAll(map[int]process{
		2: {pid: 2, parent: 1, cgroup: "/interlok_ha.slice/a.service"},
		3: {pid: 3, parent: 2, cgroup: "/user.slice"},
		4: {pid: 4, parent: 1, cgroup: "/user.slice"},
		5: {pid: 5, parent: 1, cgroup: "/interlok_ha.slice/c.service"},
		6: {pid: 6, parent: 5, cgroup: "/interlok_ha.slice/c.service/below"},
		7: {pid: 7, parent: 1, cgroup: "/user.slice"},
	}, map[int]string{2: "a.service", 4: "b.service", 5: "c.service"}, slice)
	if len(s.found) != 2 || s.found["a.service"].pid != 3 || s.found["b.service"].pid != 4 {
		t.Errorf("found %+v, want the child of a and the main process of b", s.found)
	}
}
