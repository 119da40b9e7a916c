package stuck

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// This file has the texts that the findings had in release 0.10.0. Logs and pipes still get them, because scripts may
// search them. The file is closed: do not change a text, and do not add one. A new finding has only its parts.

// The texts name these commands with a placeholder for the message's id.
var (
	showID        = shell.Interlok("messages show ID")
	retryID       = shell.Interlok("messages retry ID")
	cancelID      = shell.Interlok("messages cancel ID")
	acknowledgeID = shell.Interlok("acknowledge ID")
)

// releasedCases has a template for each case. The method released of group fills in its fields. The warning {doubt}
// stands before the remedy, because the operator has to read it before undoing the message.
var releasedCases = map[Case]string{
	blocksPartition: "{message} has blocked its partition since {since}: {doubt}{show} says why; mend the cause, or " +
		"end it with {cancel}",
	fails: "{message} has failed at each try since {since}: {doubt}{show} says why; mend the cause, or end it with " +
		"{cancel}",
	failsEachDelivery: "{message} has failed at each delivery since {since}: {doubt}{show} says why; mend the cause, " +
		"or end it with {cancel}",
	hangs: "{message} has been in progress without a change since {since}: {doubt}if it hangs, end it with {cancel}, " +
		"and give its workflow a Timeout",
	halfDone: "{message} has been half done since {since}, and nobody delivers it again: {doubt}{show} lists its " +
		"effects; deliver it again, or undo them and end it with {cancel}",
	undoneInFlight: "{message} has completed the undos that its handler has called, but nobody has delivered it " +
		"since {since}: {doubt}deliver it again, or check with {show} that no undo is missing, and end it with " +
		"{cancel}",
	dropped: "{message} was half done, and was dropped at {since} because it was old or room was short, so its " +
		"completed effects may run again: {doubt}{show} lists them; deliver it again, or undo them and cancel it; if " +
		"this recurs, raise failover.cache.max.in.flight",
	undoneDropped: "{message} has completed the undos that its handler has called, and was dropped at {since} " +
		"because it was old or room was short: {doubt}deliver it again, or check with {show} that no undo is " +
		"missing, and cancel it",
	owesUndo: "{message} owes the undo {effect}, and has been in flight since {since}: {doubt}{show} says why; mend " +
		"the cause and deliver it again, or undo it by hand and end it with {cancel}",
	looseEnd: "check the effect {effect} of {message}, which ended at {since} and may be half done: {doubt}{show} " +
		"says why; put it right, and run {acknowledge} on the master",
	incomplete: "{message} ended at {since}, although the cluster had refused a delivery inside its handler, as a " +
		"planned stop does: {doubt}{parts}; a handler that returns such an error runs again instead",
	refusedByStop: "{message} was refused by the planned stop at {since}, and has not come again: {doubt}{retry} " +
		"passes it to Resume, as profiler.Graceful would",
	exhausted: "{message} failed at {since}, and MaxDeliver permits no further try: {doubt}{show} says why; mend the " +
		"cause and deliver it again, or give it up with {acknowledge} on the master",
	outOfAttempts: "{message} was given up at {since}, and keeps its effects: {doubt}{show} says why; mend the cause " +
		"and run {retry}, or end it with {cancel}; while {maxGivenUp} are given up, further ones keep failing",
	keepsCheckpoint: "{message} failed for good at {since}, and is kept for a retry, as up to {maxKept} of a " +
		"workflow are: {doubt}{show} says why; mend the cause and run {retry}, or end it with {cancel}",
	mayLoseCheckpoint: "{message} failed for good at {since}, and the checkpoint of its parts can be evicted, " +
		"because the workflow has reached its limit of {maxKept} kept ones: {doubt}retry it soon, or run " +
		"{acknowledge} on the master; to make room, retry or cancel the others",
	overflows: "{message} keeps failing, and needs more than the {limits} that a message can have, so its effects " +
		"are being repeated: {doubt}end it with {cancel}, and split such messages with profiler.Each",
	partlyDone: "{message} has completed some deliveries inside its handler, but nobody has delivered it again since " +
		"{since}: {doubt}deliver it again, which skips those, or if the rest is not needed, run {acknowledge} on the " +
		"master",
	silent: "{message} has completed its effects, but is not done, because its handler wrote no status: {doubt}its " +
		"caller has got 200, unless a framework wrote an error later; call WriteHeader in a handler that has " +
		"succeeded; {cancel} ends this advice, and leaves the effects alone",
	unclaimed: "it is not taken up",
	diverged:  "it has diverged",
	undoing:   "it is being undone",
}

// released describes the oldest message of the group, and counts the others. It adds nothing to a newer case.
func (g group) released(cluster shell.Target) finding.Part {
	t := g.oldest
	text, isReleased := releasedCases[t.Case]
	if !isReleased {
		return func(*finding.Draft) {}
	}

	message := messageName(t.Key, t.Workflow)
	if g.count > 1 {
		message += fmt.Sprintf(" (and %d more)", g.count-1)
	}
	if g.count > 1 && t.Case.isUnfinished() {
		text += "; {list} lists them all"
	}
	if g.unkept > 0 {
		text += fmt.Sprintf("; %d further refused messages were not kept, because they would have evicted done ones, "+
			"so their source has to deliver them again", g.unkept)
	}

	warnings := g.doubtText()
	if precaution := precautionText(t.Key, t.Workflow, t.source); precaution != "" && t.Case.isClosed() {
		warnings += precaution + "; "
	}

	fields := strings.NewReplacer(
		"{doubt}", warnings,
		"{parts}", cluster.Sprint(partsRemedy(t.Loose.RefusedInner)),
		"{message}", message,
		"{since}", timestamp(t.Since),
		"{effect}", fmt.Sprintf("%.64q", t.Effect),
		"{maxGivenUp}", strconv.Itoa(ledger.MaxGivenUp),
		"{maxKept}", strconv.Itoa(ledger.MaxKept),
		"{limits}", bothLimits,
		"{show}", cluster.Print(showID),
		"{retry}", cluster.Print(retryID),
		"{cancel}", cluster.Print(cancelID),
		"{acknowledge}", cluster.Print(acknowledgeID),
		"{list}", cluster.Print(shell.Interlok("messages ls --state unfinished")),
	)
	return finding.Released("%s", fields.Replace(text))
}

// doubtText returns the clauses about the effects that may have happened, or "" if the group has none.
func (g group) doubtText() string {
	if g.doubts == 0 {
		return ""
	}

	text := askReceiverText(g.doubt) + "; "
	if g.doubt.Key != g.oldest.Key {
		text = fmt.Sprintf("in the message %.200q, %s", g.doubt.Key, text)
	}
	if g.doubts > 1 {
		text += fmt.Sprintf("do the same for %d more of these messages; ", g.doubts-1)
	}
	return text
}

// partsRemedy says what to do about the deliveries that the cluster has refused inside a message's handler. parts is
// empty if they are not known.
func partsRemedy(parts []ledger.Inner) shell.Text {
	if len(parts) == 0 {
		return shell.Textf("deliver the missing parts, and run %s on the master", acknowledgeID)
	}

	missing := shell.Textf("%s", messageName(parts[0].ID, parts[0].Workflow))
	if len(parts) > 1 {
		missing = shell.Textf("%s and the other parts that %s names", missing, showID)
	}
	return shell.Textf("deliver %s, unless Resume does that, or do without and run %s on the master",
		missing, acknowledgeID)
}

// releasedInDoubt returns the text of the advice in-doubt. It describes one message, and counts the others.
func (all *Doubts) releasedInDoubt() finding.Part {
	d := all.example
	since := timestamp(d.At)

	text := messageName(d.Key, d.Workflow)
	if d.Replaced {
		text += " was half done when its source gave its id to another message at " + since + ": "
	} else {
		text += " has not succeeded, and has not changed since " + since + ": "
	}

	if d.Effect != "" {
		text += askReceiverText(d) + "; "
	}

	const listsAll = "; %s%d more are in doubt, and %s lists them"
	list := shell.Interlok("messages ls --state in-doubt")
	var others shell.Text
	switch {
	case all.Overflowed:
		others = shell.Textf(listsAll, "at least ", all.count-1, list)
	case all.count > 1:
		others = shell.Textf(listsAll, "", all.count-1, list)
	}

	return finding.Released("%s%s lists its effects; if a message can still run, deliver it again, or end it with %s; "+
		"complete or undo by hand what an ended one has left, and run %s on the master%s",
		text, showID, cancelID, acknowledgeID, others)
}

// releasedOverruled returns the text of the advice cancel-overruled.
func (all *Doubts) releasedOverruled() finding.Part {
	var names []string
	for _, key := range all.overruled {
		names = append(names, fmt.Sprintf("%.200q", key))
	}
	if all.overruledCount > len(names) {
		names = append(names, fmt.Sprintf("and %d more", all.overruledCount-len(names)))
	}

	subject := "the message " + names[0] + " was cancelled, but was"
	if len(names) > 1 {
		subject = "the messages " + strings.Join(names, ", ") + " were cancelled, but were"
	}
	return finding.Released("%s completed nevertheless, because the attempt in progress has succeeded: if you have "+
		"undone anything by hand, put that right; then run %s on the master", subject, acknowledgeID)
}

// askReceiverText returns the clause about an effect that may have happened.
func askReceiverText(d ledger.Doubt) string {
	return effectWithKey(d.Effect, d.EffectKey) + " may have happened, so ask its receiver first"
}

// These texts belong to the description of one message.
var (
	releasedHalfDone   = finding.Released("it has not succeeded, and may be half done")
	releasedNeedsRetry = finding.Released("it runs again only after a retry")
	releasedRunGivenUp = finding.Released("it was given up")
)

func releasedUnclaimed(count int, id string, isDelivered bool) finding.Part {
	ofInterlok := ""
	if !isDelivered {
		ofInterlok = "; Interlok keeps an interrupted file as NAME.wip: remove any half-written output, " +
			"and run mv -n NAME.wip NAME"
	}

	return finding.Released("the service does not take up messages that were left in flight (%d of them), "+
		"such as %.200q: %s lists them; deliver them again, "+
		"or ask the receivers about the steps under DOUBT, which may have happened, and end them with %s%s",
		count, id, shell.Interlok("messages ls --state in-flight"), cancelID, ofInterlok)
}

func releasedInvalidID(id ledger.InvalidID) finding.Part {
	return finding.Released("the workflow %.64q could not deliver a message at %s, because %s: an id must be UTF-8 "+
		"of 1 to %d bytes, so correct it at its source, or let the program encode it",
		id.Workflow, timestamp(id.At), id.Error, ledger.MaxID)
}

func releasedCannotRead(s ledger.Source) finding.Part {
	const orSwitchOver = "%s; if only this machine is %s, run %s"
	switchover := shell.Interlok("switchover")

	remedy := shell.Textf("create it, or correct its name in the program; " +
		"if it exists, check the program's access to it")
	switch {
	case s.IsFolder():
		remedy = shell.Textf(orSwitchOver,
			"check the folder's mount, permissions and free space", "affected", switchover)
	case s.Mode == ledger.Failed:
		remedy = shell.Textf(orSwitchOver, "check the broker, and the way to it", "cut off", switchover)
	}

	return finding.Released("the workflow %.64q has not been able to read from %q since %s: %q: %s",
		s.Workflow, s.Brokers, timestamp(s.Since), s.Error, remedy)
}

func releasedFolderDiffers(s ledger.Source) finding.Part {
	return finding.Released("the workflow %.64q may have missed data: %q; its log names each such file",
		s.Workflow, s.Advice)
}

func releasedFilterDiffers(s ledger.Source) finding.Part {
	return finding.Released("the workflow %.64q does not read what its program selects: %q", s.Workflow, s.Advice)
}
