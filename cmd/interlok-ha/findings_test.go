package main

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/doctor"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestFindings(t *testing.T) {
	out := &screen.Page{Columns: screen.UsualColumns}
	for _, f := range findings.All(t) {
		s := admin.Status{Advice: []admin.Finding{f}}
		if slices.Contains(admin.Problems(), f.Code) {
			s.Alarms = []string{f.Text}
		}
		printFindings(out, s)
	}
	findings.Compare(t, "terminal.golden", out.String())
}

func TestEachAdvisedCommandIsAccepted(t *testing.T) {
	redirection := regexp.MustCompile(` [<>] .*`)
	all := findings.All(t)
	finding.InCluster(all, "shop")

	for _, f := range all {
		for _, r := range f.Remedies.Items() {
			line, isOurs := strings.CutPrefix(redirection.ReplaceAllString(r.Command, ""), "interlok-ha ")
			if !isOurs {
				continue
			}

			cmd, args, err := (&app{}).root().Find(strings.Fields(line))
			err = errors.Join(err, cmd.ParseFlags(args))
			if err = errors.Join(err, cmd.ValidateArgs(cmd.Flags().Args())); err != nil {
				t.Errorf("%s is refused: %v", r.Command, err)
			}

			connects := cmd.Flags().Lookup("instance") != nil && cmd.Flags().Lookup("socket") != nil
			if connects && !cmd.Flags().Changed("cluster") {
				t.Errorf("%s names no cluster, want --cluster", r.Command)
			}
		}
	}
}

func TestAPipeGetsOneLineForEachAlarm(t *testing.T) {
	f := finding.Describe(admin.ProblemTwoMasters, "b", "%q is master too.", "b").
		Explain("Work may run twice.").
		Remedy("Repair the network.").
		Remedy("Or stop one of them.").
		Finding(shell.Target{})

	out := &screen.Page{}
	printFindings(out, admin.Status{Problems: []admin.Finding{f}, Alarms: []string{f.Text}})
	if got, want := out.String(), "alarm     \"b\" is master too. Repair the network.\n"; got != want {
		t.Errorf("the alarm is %q, want %q", got, want)
	}
}

func TestPastedCommandReachesTheSameCluster(t *testing.T) {
	s := admin.Status{Cluster: "shop", Instance: admin.Instance{Name: "a"}, Master: &admin.Master{Name: "b"}}
	a := adminclient.Found{Cluster: "shop", Name: "a"}
	b := adminclient.Found{Cluster: "shop", Name: "b"}
	other := adminclient.Found{Cluster: "dns", Name: "a"}

	for _, c := range []struct {
		local                 []adminclient.Found
		flags, on, line, want string
	}{
		{[]adminclient.Found{a}, "", "a", "switchover", "switchover"},
		{[]adminclient.Found{a, other}, "", "b", "switchover", "switchover --cluster shop"},
		{[]adminclient.Found{a, b}, "", finding.Master, "messages show -- -1", "messages show --instance b -- -1"},
		{[]adminclient.Found{a, b}, "", "a", "doctor", "doctor"},
		{[]adminclient.Found{a, other}, "", "a", "unit setup nginx", "unit setup nginx"},
		{[]adminclient.Found{other}, "", "a", "resume", "resume"}, // as under dev
		{nil, "--socket /s", "a", "resume", "resume --socket /s"},
	} {
		cmd, _, err := (&app{}).root().Find([]string{"status"})
		if err = errors.Join(err, cmd.ParseFlags(strings.Fields(c.flags))); err != nil {
			t.Fatal(err)
		}

		advice := finding.Describe("", "", "It fails.").Remedy("Look.").Run(c.on, shell.Interlok(shell.Literal(c.line)))
		all := []admin.Finding{advice.Finding(shell.Target{})}
		finding.InCluster(all, s.Cluster)
		finding.Aim(all, func(on string) string { return flagsFor(cmd, s, c.local, on) })

		got := all[0].Remedies.Items()[0].Command
		if want := "interlok-ha " + c.want; got != want {
			t.Errorf("beside %v the command is %q, want %q", c.local, got, want)
		}
	}
}

func TestDoctorShowsPartsOnlyOnATerminal(t *testing.T) {
	r := doctorResult{
		Checks: doctor.Checks{
			{
				Name: "key", Result: doctor.Failed, Text: "it is unreadable", Remedy: "run chown ha '/my key'",
				Step: admin.Remedy{Text: "Change the file's owner.", On: "this machine", Command: "chown ha '/my key'"},
			},
			{Name: "lease", Result: doctor.Warning, Text: "old words"},
		},
		Findings: []admin.Finding{{Code: admin.AdviceLeaseShort, Text: "old words", Summary: "New words."}},
	}

	for columns, want := range map[int]string{
		0:  "it is unreadable; run chown ha '/my key'\nwarn  lease  old words\n",
		80: "\n          chown ha '/my key'\nwarn  [lease-short] New words.\n",
	} {
		out := &screen.Page{Columns: columns}
		r.print(out)
		if got := out.String(); !strings.HasSuffix(got, want) {
			t.Errorf("with %d columns doctor prints %q, want it to end with %q", columns, got, want)
		}
	}
}

func TestOnlyATerminalGetsTheCauseFirst(t *testing.T) {
	s := admin.Status{Causes: []int{2, 0, 7}}
	for _, words := range []string{"down resume", "disk clean resume", "drained resume"} {
		var remedies []admin.Remedy
		summary, rest, _ := strings.Cut(words, " ")
		for word := range strings.FieldsSeq(rest) {
			remedies = append(remedies, admin.Remedy{Text: word})
		}

		s.Problems = append(s.Problems, admin.Finding{Text: summary, Remedies: admin.ListOf(remedies)})
		s.Alarms = append(s.Alarms, summary)
	}

	for columns, want := range map[int]string{
		0:  "alarm down alarm disk alarm drained",
		80: "alarm drained - resume alarm down alarm disk - clean - resume",
	} {
		out := &screen.Page{Columns: columns}
		printFindings(out, s)
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("with %d columns the alarms are %q, want %q", columns, got, want)
		}
	}
}
