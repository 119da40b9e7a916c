//go:build linux

package e2e

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// atFault waits until the instance stands aside, and says why.
func atFault(t *testing.T, i *lab.Instance, why string) {
	t.Helper()
	i.WaitStatus("stands aside: "+why, 2*soon, func(s admin.Status) bool {
		return s.Instance.State == admin.StateFault && strings.Contains(strings.Join(s.Alarms, "\n"), why)
	})
}

// TestNewcomerWithoutQuorum starts one more instance with the default settings
// beside a cluster that elects by votes: it stands aside, and the others work on.
func TestNewcomerWithoutQuorum(t *testing.T) {
	for name, set := range map[string]string{"candidate": "failover.candidate=true", "witness": "failover.candidate=false"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := lab.New(t, lab.Fast...)
			voters := []*lab.Instance{}
			for _, name := range []string{"a", "b", "c"} {
				voters = append(voters, c.Run(lab.Run{Name: name, Set: []string{"failover.quorum=2"}, Command: c.Worker()}))
			}
			m := c.Settled(2*soon, voters...)
			c.WaitSpans(1)
			d := c.Run(lab.Run{Name: "d", Set: []string{set}, Command: c.Worker()})
			atFault(t, d, "failover.quorum=2")
			lab.Never(t, "the working master stops for a newcomer", 2*time.Second, func() bool {
				return m.Count("Demoted to slave node") > 0 || m.MustStatus().Instance.State != admin.StateMaster
			})

			m.KillHard()
			left := []*lab.Instance{}
			for _, v := range voters {
				if v != m {
					left = append(left, v)
				}
			}
			c.Settled(2*soon, left...)
			c.WaitSpans(2)
			if d.Promotions() > 0 {
				t.Error("the newcomer became master without votes")
			}
			c.NoOverlap()
		})
	}
}

// TestReplace: one more machine is a spare, and gets the vote of the first one that is lost.
// No order is needed for that. forget only ends the wait for the lost one.
func TestReplace(t *testing.T) {
	t.Parallel()
	c := lab.New(t, append([]string{"failover.quorum=2"}, lab.Fast...)...)
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, c.Worker()...)
	}
	m := c.Settled(2 * soon)
	gone, stays := c.Others(m)[0], c.Others(m)[1]
	refused(t, c.CLI("forget", gone.Name, "--instance", m.Name), gone.Name+" is alive at ")
	refused(t, c.CLI("forget", "nobody", "--instance", m.Name), "no instance named nobody is missing here")
	d := c.Start("d", c.Worker()...)
	d.WaitStatus("is a spare", 2*soon, func(s admin.Status) bool {
		return s.Votes.Agreed && slices.Equal(s.Votes.Spares.Items(), []string{"d"})
	})
	metrics := func(want ...string) {
		t.Helper()
		lab.Wait(t, "the metrics have "+strings.Join(want, ", "), 2*soon, func() bool {
			out, _ := exec.CommandContext(t.Context(), "curl", "-s", "-m", "5", "--unix-socket", c.Socket("d"), "http://instance/metrics").Output()
			return !slices.ContainsFunc(want, func(line string) bool { return !strings.Contains(string(out), "\ninterlok_ha_"+line+"\n") })
		})
	}
	metrics("voters 3", "spares 1", "votes_missing 0")
	gone.KillHard()
	d.WaitStatus("votes", 2*soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Votes.Voters.Items(), func(v admin.Voter) bool { return v.Name == "d" })
	})
	stays.WaitStatus("that one is missing", soon, func(s admin.Status) bool { return slices.Contains(s.Missing, gone.Name) })
	c.Do("forget", gone.Name, "--instance", stays.Name) // any of them tells the others
	stays.WaitStatus("nobody is missing", soon, func(s admin.Status) bool { return len(s.Missing) == 0 })
	if now := c.Settled(2*soon, m, stays, d); now != m {
		t.Errorf("%s is master, want %s as before", now.Name, m.Name)
	}

	m.KillHard() // now the new one's vote is needed
	c.Settled(2*soon, stays, d)
	metrics("voters 3", "spares 0", "votes_missing 1")
	c.NoOverlap()
}
