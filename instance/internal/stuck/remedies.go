package stuck

import (
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// remedy adds to a finding what an operator can do about a message.
type remedy func(*finding.Draft, target)

// target is the message that a remedy is about.
type target struct {
	Trouble
	// isShown says that the operator is looking at the message already, and needs no command to show it.
	isShown bool
	// lastError is the error of a message that is shown, if one is stored.
	lastError string
}

// path returns where the message's file is kept after a failure, or "" if the message is not a file.
func (t target) path() string { return errorPath(t.Key, t.Workflow) }

// name returns the subject of a summary. It includes the workflow, unless the operator is looking at the message.
func (t target) name() string {
	name := fmt.Sprintf("The message %.200q", t.Key)
	if path := t.path(); path != "" {
		name = fmt.Sprintf("The file %.200q", path[strings.LastIndex(path, "/")+1:])
	}

	if t.isShown {
		return name
	}
	return fmt.Sprintf("%s of the workflow %.64q", name, t.Workflow)
}

// show adds the command that shows the message to the last remedy.
func (t target) show(d *finding.Draft) {
	d.If(!t.isShown).RunFor("messages show", t.Key, t.Workflow)
}

func fix(d *finding.Draft, t target) {
	d.If(t.isShown).With(fixError(t.lastError))
	d.If(!t.isShown).Remedy("Read its error, and fix the cause.").With(t.show)
}

// fixError quotes the beginning of an error. The description of the message has all of it.
func fixError(text string) finding.Part {
	return func(d *finding.Draft) {
		d.If(text != "").Remedy("Fix the cause of its error: %.200q.", text)
		d.If(text == "").Remedy("Find its error in the service's log, and fix the cause.")
	}
}

func inspect(d *finding.Draft, t target) {
	d.If(t.isShown).Remedy("Check which of its steps have completed. This screen lists them.")
	d.If(!t.isShown).Remedy("Check what it has done so far.").With(t.show)
}

// askReceiver comes before all other remedies if an effect may have happened.
func askReceiver(d *finding.Draft, doubt record.Doubt) {
	d.If(doubt.Effect != "").
		Explain("The step %.64q of %.200q may have happened.", doubt.Effect, doubt.Key).
		Remedy("Before you undo anything, ask the system that %.64q calls whether it has a request with the "+
			"idempotency key %s.", doubt.Effect, doubt.EffectKey)
}

const noUpload = "Do not upload the file again, because all its rows would be sent twice."

// resend says how a message that is open to deliveries gets its next one.
func resend(d *finding.Draft, t target) {
	switch {
	case t.source.isKafka:
		rewindKafka(d, t)
	case t.source.origin == record.FromRequest:
		d.Remedy("To finish it, have its caller repeat the request with the same idempotency key.").
			If(t.Case.isHalfDone()).
			Explain("If your callers do not return, see \"Callers that give up\" in docs/hooks.md.")
	case t.path() != "":
		d.Remedy("To finish it, let the service poll its folder. " + noUpload)
	default:
		d.Remedy("To finish it, ask its sender to send it again with the same id.")
	}
}

// retry says how a message that is closed to deliveries runs again.
func retry(d *finding.Draft, t target) {
	if t.path() != "" {
		retryFile(d, t)
		return
	}

	d.If(t.source.mayBeNATS() && t.source.inner.ID != "" && t.Case != lacksInner).
		Remedy("It has started another message, which has failed. Retry that one first. " +
			"The details of this message name it.")
	d.If(t.source.isKafka && !t.isShown).
		Remedy("Keep that output, because it has the steps for a rewind of Kafka only until the retry.")
	d.Remedy("Once the cause is fixed, retry this message.").
		RunFor("messages retry", t.Key, t.Workflow)

	switch {
	case t.source.isNATS:
		d.Remedy("If NATS does not redeliver it then, publish it again with its id in the header Nats-Msg-Id.")
	case t.source.mayBeNATS():
		d.Remedy("With Watermill, then move it from the poison topic back to its own topic. " +
			"NATS normally redelivers it by itself.")
	case t.source.origin == record.FromProgram:
		d.Remedy("If it has not run a minute later, ask its sender to send it again with the same id.")
	default:
		resend(d, t)
	}
}

// retryFile says where to correct a file, and how to retry it.
func retryFile(d *finding.Draft, t target) {
	if t.source.hasDoneNothing {
		d.Remedy("None of its rows was sent. If the file is wrong, upload it again, and cancel this message.").
			Risk("The file that has failed is then never sent.").
			RunFor("messages cancel", t.Key, t.Workflow).
			Remedy("If the file %q is right, retry it instead.", t.path()).
			RunFor("messages retry", t.Key, t.Workflow)
		return
	}

	edit := fmt.Sprintf(`If the file is wrong, edit it in place: %q, beside the folder "in".`, t.path())

	// The status knows mayLoseCheckpoint without the record, but only a message with parts can be in that case.
	mayHaveSentRows := (t.source.hasParts && !t.source.hasSentNoRow) || t.Case == mayLoseCheckpoint
	if !mayHaveSentRows {
		d.Remedy("%s Do not upload it again, because it would count as a new file.", edit).
			Remedy("Check what the service has done so far, and then retry it.").
			Risk("The service starts again at the beginning of the file. It skips only the completed steps.").
			RunFor("messages retry", t.Key, t.Workflow)
		return
	}

	d.Remedy("%s Change only the failed rows, and neither add nor delete any. %s", edit, noUpload).
		Remedy("Then retry it. Only the rows that are not done are sent.").
		RunFor("messages retry", t.Key, t.Workflow).
		Remedy("If you have changed a row that has completed a step or may have reached its receiver, and no "+
			"receiver has acted on it, use this retry instead.").
		Risk("The row's steps run again. A receiver that has the old row may ignore the new one.").
		RunFor("messages retry --corrected", t.Key, t.Workflow)
}

// rewindKafka says how Kafka delivers a record again. Only the description of one message has all the steps.
func rewindKafka(d *finding.Draft, t target) {
	if !t.isShown {
		d.Remedy("If the consumer has moved past it, rewind its Kafka partition, as the message's details describe.")
		return
	}

	d.Remedy("If the consumer has moved past it, stop the service to rewind its Kafka partition.").
		Risk("The service is down until you resume it.").
		Run("each slave, and then on the master", shell.Interlok("drain --force")).
		Remedy("Wait 45 s, and reset the offset. First set the shell variables BROKER and GROUP to the service's " +
			"values.").
		Risk("Later records run again if the cluster has forgotten them.")

	if id := kafkaID.FindStringSubmatch(idOf(t.Key, t.Workflow)); id != nil && t.source.stamp != "" {
		const reset = `kafka-consumer-groups.sh --bootstrap-server "${BROKER?}" --group "${GROUP?}"`
		d.Run("a machine with Kafka's tools",
			shell.Program(reset, "--reset-offsets", "--execute", "--topic", id[1]+":"+id[2], "--to-offset", id[3]))
	} else {
		d.Explain("The service's log has its topic, partition and offset, for kafka-consumer-groups.sh.")
	}
	d.Remedy("Start the service again.").Run("each machine", shell.Interlok("resume"))
}

func republish(d *finding.Draft, _ target) {
	d.Remedy("Once the stream's duplicate window has passed, publish it again with its id in the header Nats-Msg-Id.")
}

func passToResume(d *finding.Draft, t target) {
	d.Remedy("Retry it, so that the service resumes it.").
		RunFor("messages retry", t.Key, t.Workflow)
}

// inspectInner comes before the retry of a message whose handler has gone on without an inner one.
func inspectInner(d *finding.Draft, t target) {
	d.If(t.source.inner.ID != "").
		Remedy("Read the error of the inner message, and fix the cause. If it is given up or kept, retry it first.").
		RunFor("messages show", t.source.inner.ID, t.source.inner.Workflow)
	d.Remedy("Check that the service has done nothing else in its place, because a retry would then do both.")
}

func deliverInner(d *finding.Draft, _ target) {
	d.Remedy("Look for those further messages in this list. Ask the developer to start each one that is missing.").
		Run(finding.Master, shell.Interlok("messages ls"))
}

func cancel(d *finding.Draft, t target) {
	d.Remedy("If it should never be finished, cancel it.").With(t.cancel)
}

func undoAndCancel(d *finding.Draft, t target) {
	d.Remedy("If it should never be finished, undo by hand what remains of its steps, and cancel it.").With(t.cancel)
}

// cancel adds the command that cancels the message, and its risk, to the last remedy.
func (t target) cancel(d *finding.Draft) {
	risk := "Its remaining work is never done, and the cancel undoes nothing."
	if t.source.mayBeNATS() {
		risk += " Its broker may delete it."
	}
	d.Risk(risk).RunFor("messages cancel", t.Key, t.Workflow)
}

func settleByHand(d *finding.Draft, _ target) { d.Remedy("Complete or undo by hand what it has left.") }

func acknowledge(d *finding.Draft, t target) {
	d.Remedy("Then clear this report.").RunFor("acknowledge", t.Key, "")
}

func abandon(d *finding.Draft, t target) {
	d.Remedy("If the rest of its work is not needed, clear this report.").
		Risk("Nothing reminds you of the message afterwards.").
		RunFor("acknowledge", t.Key, "")
}

func addTimeout(d *finding.Draft, _ target) {
	d.Remedy("Check the system that it waits for. The developer can limit such waits with a Timeout.")
}

func makeRoom(d *finding.Draft, _ target) {
	d.Remedy("Such a message is dropped after a day, or sooner if too many wait. To keep more of them, " +
		"double failover.cache.max.in.flight in the settings of each machine.")
}

func writeStatus(d *finding.Draft, t target) {
	d.Remedy("Ask the developer to make the handler call WriteHeader when it has succeeded.").
		Remedy("If its caller needs no further answer, cancel it to clear this report. Its steps stay done.").
		Risk("A repetition of the request gets an error.").
		RunFor("messages cancel", t.Key, t.Workflow)
}

func waitForUndo(d *finding.Draft, t target) {
	d.Remedy("Wait for the undo, and look again. The status reports the message if that takes over a minute.").
		RunFor("messages show", t.Key, t.Workflow)
}

// checkAgain follows a repair in another system, for which no command can be given.
func checkAgain(d *finding.Draft) {
	d.Remedy("Then check that this report is gone.").Run(finding.Master, shell.Interlok("status"))
}
