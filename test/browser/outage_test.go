//go:build linux

package browser

import (
	"strings"
	"testing"
)

// lookAtOutages lets the page draw a slow takeover beside a full disk. Drawing and reading are one step, so that the
// page's own requests cannot come between them.
func lookAtOutages(t *testing.T, p *page) {
	got := p.eval(`(() => {
		const status = structuredClone(known);
		status.master = { name: "m2", id: "2" };
		status.service = { state: "down", successor: "m2", units: ["web.service"], addresses: ["192.0.2.9"] };
		status.peers = [
			{ name: "m2", id: "2", role: "slave", state: "claiming" },
			{ name: "m3", id: "3", role: "slave", position: 1, unready: [{ code: "disk", text: "full" }] },
		];
		show(status);

		const term = { instance: "m2", from: "2030-01-01T00:00:00Z", idleMs: 30000, outagesMs: [[10000, 40000]] };
		at("range").value = 0;
		timeline({ now: "2030-01-01T00:01:40Z", terms: [term] });

		const { left, width } = document.querySelector("#chart .outage").style;
		return [left, "width " + width, ...["service", "master", "instances", "moment"].map((id) => at(id).textContent)]
			.join(" | ");
	})()`)

	for _, want := range []string{
		"(10%", "width 30%", "down for about 30 s",
		"web.service at 192.0.2.9", "m2 is taking over, service down", "m2taking over", "cannot take over: full",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the page says %q, want %q", got, want)
		}
	}
	if strings.Contains(got, "next in line") {
		t.Errorf("the page says %q, want no machine next in line", got)
	}
}

// lookAtFirstFailedChecks lets a slave's page draw an outage of which only the master's history knows.
func lookAtFirstFailedChecks(t *testing.T, p *page) {
	got := p.eval(`(() => {
		show({ ...known, master: { name: "m2", id: "2" }, service: { state: "works" } });
		return ["2", undefined].map((downOn) => {
			timeline({ now: "2030-01-01T00:01:40Z", terms: [], downOn });
			return at("master").className;
		}).join(", ");
	})()`)

	if want := "pill bad, pill good"; !strings.Contains(got, want) {
		t.Errorf("during and after the outage, the banner is %q, want %q", got, want)
	}
}

// lookAtCauses checks how the dashboard shows three things: an outage with its cause, a slave on which the service has
// failed to start, and a timeline that is still loading.
func lookAtCauses(t *testing.T, p *page) {
	got := p.eval(`(() => {
		const remedies = [{ text: "Resume." }];
		show({
			...known, votes: undefined, service: { state: "down" }, causes: [2, 0],
			problems: [{ text: "Down.", remedies }, { text: "Old." }, { text: "Drained.", remedies }],
			peers: [{ name: "m3", id: "3", role: "slave", startFailed: true }],
		});
		pick();
		at("range").dispatchEvent(new Event("change"));
		return ["problems", "instances", "moment"].map((id) => at(id).textContent).join(" | ");
	})()`)

	for _, want := range []string{"Drained.Resume.Down.Old.", "m3slavethe service failed to start", "Loading"} {
		if !strings.Contains(got, want) {
			t.Errorf("the page says %q, want %q", got, want)
		}
	}
}
