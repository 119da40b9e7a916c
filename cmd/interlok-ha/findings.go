package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// printFindings prints the alarms and the advice of a status. On a terminal, each finding is laid out with its
// explanation and remedies, and the causes of an outage come first. In a pipe, each finding is one line and the order
// is that of the status, which the manual promises to scripts.
func printFindings(out *screen.Page, s admin.Status) {
	show := func(label string, f admin.Finding, paint func(string) string) {
		if out.Columns == 0 {
			out.Field(label, paint(f.Text))
			return
		}
		out.Line("")
		out.Finding(out.Faint(fmt.Sprintf("%-10s", label)), f, paint)
	}

	// Without a master, the first line of the status says enough.
	if s.WarningsUnknown != "" && s.Master != nil {
		out.Field("messages", out.Yellow("warnings are unknown: "+s.WarningsUnknown))
	}

	alarms := alarmsOf(s)
	if out.ForPerson() && len(s.Causes) > 0 {
		alarms = withoutRepeatedRemedies(causesFirst(alarms, s))
	}
	for _, alarm := range alarms {
		show("alarm", alarm, out.Red)
	}

	for _, advice := range s.Advice {
		if !slices.Contains(s.Alarms, advice.Text) {
			show("advice", advice, out.Yellow)
		}
	}
}

// alarmsOf returns the alarms of a status with their explanations and remedies. s.Alarms has only the texts, so each
// text is looked up among the problems and the advice.
func alarmsOf(s admin.Status) (alarms []admin.Finding) {
	all := slices.Concat(s.Problems, s.Advice)
	for _, text := range s.Alarms {
		alarm := admin.Finding{Text: text}
		if i := slices.IndexFunc(all, func(f admin.Finding) bool { return f.Text == text }); i >= 0 {
			alarm = all[i]
		}
		alarms = append(alarms, alarm)
	}
	return alarms
}

// causesFirst moves the problems in [admin.Status.Causes] to the front of the alarms.
func causesFirst(alarms []admin.Finding, s admin.Status) []admin.Finding {
	var causes []admin.Finding
	for _, i := range s.Causes {
		if i >= 0 && i < len(s.Problems) {
			causes = append(causes, s.Problems[i])
		}
	}

	isCause := func(f admin.Finding) bool { return slices.Contains(causes, f) }
	return append(causes, slices.DeleteFunc(alarms, isCause)...)
}

// withoutRepeatedRemedies drops a finding's first remedies if an earlier finding already shows them. For example, if A
// was already shown, the list A, B becomes B. The list B, A stays whole, because A may be a step that has to follow B.
func withoutRepeatedRemedies(all []admin.Finding) []admin.Finding {
	isShown := map[admin.Remedy]bool{}
	for i, f := range all {
		remedies := f.Remedies.Items()
		for len(remedies) > 0 && isShown[remedies[0]] {
			remedies = remedies[1:]
		}

		for _, r := range remedies {
			isShown[r] = true
		}
		all[i].Remedies = admin.ListOf(remedies)
	}
	return all
}

// printsForPerson reports whether the output is a table on a terminal.
func (a *app) printsForPerson() bool {
	return a.printer.Format == "table" && screen.ForPerson(a.stdout)
}

// aimRemedies adds the flags that choose an instance to the commands in these findings, if they go to a terminal.
// Otherwise a pasted command could act on another cluster of this machine. s is the status of the answering instance.
func (a *app) aimRemedies(cmd *cobra.Command, s admin.Status, lists ...[]admin.Finding) {
	if !a.printsForPerson() {
		return
	}

	local, _ := adminclient.FindAll(a.clientRoot(), "", "") // After an error, only the given flags count.
	for _, list := range lists {
		finding.Aim(list, func(on string) string { return flagsFor(cmd, s, local, on) })
		if s.Master != nil {
			finding.NameMaster(list, s.Master.Name)
		}
	}
}

// flagsFor returns the flags with which a command reaches the instance that [admin.Remedy].On names, each after a
// space. local lists the instances of this machine.
func flagsFor(cmd *cobra.Command, s admin.Status, local []adminclient.Found, on string) (flags string) {
	if on == finding.Master && s.Master != nil {
		on = s.Master.Name
	}
	if socket, _ := cmd.Flags().GetString("socket"); socket != "" && on == s.Instance.Name {
		return " --socket " + shell.Quote(socket)
	}

	// The instance of dev is found by the current folder. It is not in the list, and --cluster would miss it.
	own := slices.DeleteFunc(slices.Clone(local), func(f adminclient.Found) bool { return f.Cluster != s.Cluster })
	sharesMachine := len(own) > 0 && len(own) < len(local)
	isLater := len(own) > 0 && shell.Installed(s.Cluster) != shell.Target{} // The first cluster may be stopped.
	if sharesMachine || isLater || cmd.Flags().Changed("cluster") {
		flags += " --cluster " + shell.Quote(s.Cluster)
	}

	isLocal := slices.ContainsFunc(own, func(f adminclient.Found) bool { return f.Name == on })
	if isLocal && (len(own) > 1 || cmd.Flags().Changed("instance")) {
		flags += " --instance " + shell.Quote(on)
	}
	return flags
}
