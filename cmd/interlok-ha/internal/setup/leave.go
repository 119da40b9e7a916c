package setup

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// Leave is a request to undo init or join. Call [Leave.Check], and then [Leave.Run].
type Leave struct {
	File     string           // File is the path of the settings.
	Settings *config.Settings // Settings is nil if the file is gone, or was never used.
	// Service has the properties of the service that reads File, or is nil if there is none.
	Service      map[string]string
	Instance     *adminclient.Client // Instance is nil if no instance runs.
	Purge, Force bool

	standing standing
	units    []string // units has the units that are prepared for the service.
	result   LeaveResult
}

// LeaveResult is the output of `leave`.
type LeaveResult struct {
	Done    []string `json:"done"`
	Changed []string `json:"changed"` // paths that were removed or edited
	Notes   []string `json:"notes"`
	Next    []string `json:"next"`
}

// addSentence formats a sentence, and appends it to the list.
func addSentence(list *[]string, text string, args ...any) {
	*list = append(*list, fmt.Sprintf(text, args...))
}

// Check returns what Run would do, in sentences for the user, or a refusal. It changes nothing.
func (l *Leave) Check(ctx context.Context) (effects []string, _ error) {
	l.units = l.preparedUnits()
	if l.Settings != nil {
		if err := l.findStanding(ctx); err != nil {
			return nil, err
		}
		addSentence(&effects, "This machine leaves the cluster %s.", l.Settings.Cluster)
	}

	harms, remedies := l.checkStarters(ctx)
	if harm, remedy := l.standing.harmOfLeaving(); harm != "" {
		harms = append(harms, harm)
		remedies = append(remedies, remedy)
	}

	harm := strings.Join(harms, ", and ")
	remedy := strings.Join(remedies, "; ")
	switch {
	case harm != "" && !l.Force && l.isGivenBack():
		return nil, conflict("run "+l.standing.removeCommand()+" on one of them if the cluster "+
			"goes on, and then this with --force", "this machine has left, but the others may still count it")
	case harm != "" && !l.Force:
		return nil, conflict(remedy+"; to leave anyway, or to take the cluster apart, add --force", "%s", harm)
	case harm != "":
		addSentence(&effects, "It is forced to, although %s.", harm)
	case l.standing.isLastReserve():
		addSentence(&effects, "The rest of the cluster may not survive the failure of another machine.")
	}

	if l.standing.isMaster() {
		addSentence(&effects, "It is the master, so the service stops here.")
	}
	if units := strings.Join(l.units, " "); units != "" && l.standing.isLastMember() {
		addSentence(&effects, "These units are stopped and given back: %s", units)
	} else if units != "" {
		addSentence(&effects, "These units are stopped, disabled and given back: %s", units)
	}
	if l.Purge && l.Settings != nil {
		addSentence(&effects, "%s, its key and the state in %s are deleted.", l.File, l.Settings.StateDir)
	}
	return effects, nil
}

// findStanding determines the role of this machine in its cluster. It refuses to purge settings that init or join has
// not written. Without Force, it also refuses if the running instance does not use the state directory of these
// settings, and so may belong to other ones.
func (l *Leave) findStanding(ctx context.Context) error {
	s := l.Settings
	if text, _ := readText(l.File); l.Purge && !strings.Contains(text, writtenBy) {
		return conflict("leave out --purge, and delete the settings, the key and "+s.StateDir+" by hand",
			"%s was not written by init or join", l.File)
	}
	if l.Instance != nil && !statedir.IsInUse(s.StateDir) {
		l.Instance = nil
		if !l.Force {
			return conflict("run this as the user of that instance; if it has other settings, add --force",
				"an instance of %s runs here, but does not use %s", s.Cluster, s.StateDir)
		}
	}

	l.standing = standingOf(ctx, s, l.Instance)
	l.standing.howToStart = "restart it with this program"
	if l.Service != nil {
		l.standing.howToStart = shell.Plain(shell.Systemctl("restart", l.Service["Id"]))
	}
	return nil
}

// Run leaves the cluster. After an error it returns what it has done, and a second call does the rest.
func (l *Leave) Run(ctx context.Context) (LeaveResult, error) {
	l.result = LeaveResult{Done: []string{}, Changed: []string{}, Notes: []string{}, Next: []string{}}
	steps := []func(context.Context) error{l.endMembership, l.markLeft, l.stop, l.noteCutJobs, l.giveBack, l.purge}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return l.result, err
		}
	}
	return l.result, nil
}

// endMembership removes this machine from the cluster's members. With Force, the machine leaves even if the removal
// fails or would harm the cluster. The others then still count it as a member, and a note tells the user how to remove
// it there.
func (l *Leave) endMembership(ctx context.Context) error {
	s := l.standing
	if !s.member {
		return nil
	}

	harm, _ := s.harmOfLeaving()
	if harm == "" {
		err := l.handOverAndRemove(ctx)
		if err == nil || !l.Force || ctx.Err() != nil {
			return err
		}
		harm = err.Error()
	}

	if !s.isLastMember() {
		addSentence(&l.result.Notes, "the others still count this machine as a member: %s", harm)
		addSentence(&l.result.Next, "if the cluster goes on, on one of its machines: %s", s.removeCommand())
		if s.status == nil || s.status.Master == nil || s.surplusVotes() < 0 {
			addSentence(&l.result.Notes, "members rm needs a master; if too few votes remain to elect one, "+
				"%s on the other machines says where to force one first", s.statusCommand())
		}
	}
	return nil
}

// handOverAndRemove hands the service over if this machine is master, and then removes the machine from the members.
func (l *Leave) handOverAndRemove(ctx context.Context) error {
	s := l.standing
	// Removing the master from the members would make it hand over too. But a removal cannot be undone if the handover
	// then fails, so the handover comes first.
	if s.isMaster() {
		master, err := l.handOver(ctx)
		if err != nil {
			return fmt.Errorf("this machine stays a member, because it cannot hand over: %w", err)
		}
		addSentence(&l.result.Done, "handed over to %s", master)
	}

	if s.status.Votes == nil { // without a quorum, an instance that stops is no member any more
		return nil
	}

	rest, err := l.Instance.RemoveMember(ctx, s.name, true)
	if err == nil && slices.ContainsFunc(rest.Members, func(m admin.Member) bool { return m.Name == s.name }) {
		_, err = l.Instance.RemoveMember(ctx, s.name, true) // the first call has removed a predecessor of that name
	}
	if err != nil {
		return err
	}

	if standingOf(ctx, l.Settings, l.Instance).isVoter() {
		addSentence(&l.result.Done,
			"%s has withdrawn, but stays a voter until another machine joins and gets its vote, "+
				"because a forced master cannot remove a voter", s.name)
	} else {
		addSentence(&l.result.Done, "%s is no longer a member of %s", s.name, l.Settings.Cluster)
	}
	if s.isLastReserve() {
		addSentence(&l.result.Notes, "until another machine joins, the cluster may not survive the next failure")
	}
	return nil
}

// handOver makes another machine master, and returns its name. If the service has worked here, it waits until the
// service works there.
func (l *Leave) handOver(ctx context.Context) (master string, err error) {
	if serviceIs(admin.ServiceWorks, *l.standing.status) {
		return l.Instance.Switchover(ctx, "", 0)
	}
	return l.Instance.HandOver(ctx, "", 0)
}

// stop stops and disables the instance.
func (l *Leave) stop(ctx context.Context) error {
	unit := l.Service["Id"]
	isOff := l.Service["ActiveState"] == "inactive" && l.Service["UnitFileState"] != "enabled"
	isSetUp := l.Settings != nil || len(l.units) > 0
	if unit != "" && !isOff && isSetUp {
		if err := systemctl(ctx, "disable", "--now", unit); err != nil {
			return err
		}
		_ = systemctl(ctx, "reset-failed", unit) // this fails if systemd has unloaded the unit
		addSentence(&l.result.Done, "stopped and disabled %s", unit)
	}

	if l.Settings == nil || !statedir.IsInUse(l.Settings.StateDir) {
		return nil
	}
	if l.Purge || len(l.units) > 0 {
		return &admin.Error{
			Kind:   admin.KindRefused,
			Detail: "no file was deleted, because an instance that the package has not started still runs",
			Mend:   "stop it, and run this again",
		}
	}
	addSentence(&l.result.Next, "stop the instance, and see that nothing starts it again")
	return nil
}

// purgeCommand returns the command that removes the settings in a file, with their key and their state.
// It names each folder but that of the first cluster, even on a machine that has no other cluster.
func purgeCommand(file string) shell.Command {
	if dir := filepath.Dir(file); dir != SystemDir {
		return shell.Interlok("leave --purge --dir", dir)
	}
	return shell.Interlok("leave --purge")
}
