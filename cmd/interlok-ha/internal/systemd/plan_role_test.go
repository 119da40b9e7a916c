package systemd

import (
	"strings"
	"testing"
)

// TestRoles writes each member as NAME:TYPE:TRIGGERS:PULLS, and a listed one with a star before it.
func TestRoles(t *testing.T) {
	const web, timer = "*web.service:simple ", "*t.timer::j.service "
	for _, tt := range []struct{ members, want string }{
		{web + timer + "j.service:oneshot", "service trigger job"},
		{web + timer + "j.service:simple", "service trigger job"},
		{web + "*t.timer::j.service:j.service j.service:oneshot", "service trigger job"},
		{web + "*t.timer::j.target j.target:::h.service h.service:simple", "service trigger job job"},
		{web + timer + "j.service:oneshot::web.service", "service trigger job"},
		{web + timer + "j.service:oneshot::d.mount d.mount", "service trigger job service"},
		{web + timer + "*j.service:oneshot", "service trigger service"},
		{web + timer + "j.service:simple *s.socket::j.service", "service trigger service service"},
		{web + "*p.path::j.service j.service:oneshot", "service trigger job"},
		{web + "*p.path::d.service d.service:simple", "service trigger service"},
		{"*web.service:simple::t.timer t.timer::j.service j.service:oneshot", "service trigger job"},
		{"*web.service:simple::j.service " + timer + "j.service:simple", "service trigger service"},
		{"*all.service:oneshot::db.service db.service:forking " + timer + "j.service", "service service trigger job"},

		// These clusters have no listed daemon.
		{timer + "j.service:simple", "service service"},
		{timer + "*j.service:simple", "service service"},
		{timer + "j.service:simple *once.service:oneshot", "service service service"},
		{timer + "j.service:oneshot *s.socket::d.service d.service:simple", "service service service service"},
	} {
		var members []Member
		for _, text := range names(tt.members) {
			text, listed := strings.CutPrefix(text, "*")
			f := strings.Split(text+":::", ":")
			u := &Unit{Name: f[0], Type: f[1], Triggers: names(f[2]), Pulls: names(f[3])}
			members = append(members, Member{Unit: u, Listed: listed})
		}
		words := map[role]string{roleService: "service", roleTrigger: "trigger", roleJob: "job"}
		var got []string
		for _, m := range members {
			got = append(got, words[rolesOf(members)[m.Name]])
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %v, want %s", tt.members, got, tt.want)
		}
	}
}
