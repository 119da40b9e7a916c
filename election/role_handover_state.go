package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// handoverKind says how urgent a handover is. The kind decides which successors the master accepts, how long it waits
// for a successor, and what it does if there is none.
type handoverKind uint8

const (
	// kindPrompt applies if the master is no longer ready to run the service, or if an operator forces a slave to take
	// over. The master waits neither for running jobs nor for a slave to catch up. Without a successor, it stays
	// master.
	kindPrompt handoverKind = iota
	// kindOptionalMove is a switchover, which an operator orders, or a failback, which moves the service back to the
	// preferred instance. The master waits for running jobs to end and for a slave to catch up, and an operator can
	// cancel the handover meanwhile. If no successor can take over quickly, the master stays.
	kindOptionalMove
	// kindOptionalDrain is a drain that is not forced. A drain is an operator's order that this instance give up
	// mastership, and not become master again until it is resumed. The handover is like kindOptionalMove, but the
	// master may resign even if no peer has agreed to take over. The peers then hold an ordinary election. If the
	// handover is called off, the drain is undone, so this instance may remain master.
	kindOptionalDrain
	// kindCompulsory follows a failure, a shutdown or a forced drain. The master resigns even without a successor.
	kindCompulsory
)

// kindOfOrder returns the kind of handover with which the master carries out the given order.
func kindOfOrder(in Handover) handoverKind {
	switch {
	case in.NoClaimFor > 0:
		return kindCompulsory
	case in.Cause == CauseSwitchover, in.Cause == CauseFailback:
		return kindOptionalMove
	}
	return kindPrompt
}

// isOptional reports whether the handover can be called off until the work is told to stop.
func (k handoverKind) isOptional() bool { return k == kindOptionalMove || k == kindOptionalDrain }

// takesAnySuccessor reports whether the master accepts even a successor that has one of the problems in
// announce.Hindering, such as an unwritable state directory. The master does so in a drain and in a compulsory
// handover, because it is not meant to stay master.
func (k handoverKind) takesAnySuccessor() bool { return k == kindOptionalDrain || k == kindCompulsory }

// forced returns the kind to which a handover changes when an operator promotes its successor by force. The handover
// can then no longer be called off.
func (k handoverKind) forced() handoverKind {
	if k.takesAnySuccessor() {
		return kindCompulsory
	}
	return kindPrompt
}

// handoverPhase says how far a handover has got. In any phase, the handover ends if this instance loses mastership.
type handoverPhase uint8

const (
	// phaseNone means that no handover is under way, and that all fields of handover are zero. The phase ends when a
	// working master is ordered to hand over.
	phaseNone handoverPhase = iota

	// phaseSeeking means that the master keeps working in StateMaster, and asks one peer after the other to take over.
	// The phase ends when a peer has agreed, or when no peer is left to wait for. If no peer has agreed, the
	// handoverKind decides whether the handover goes on or is called off.
	phaseSeeking

	// phaseAwaitingJobs means that the search for a successor has succeeded, and that the master waits for the
	// service's running jobs to end. The master has emitted EventAwaitJobs and is in StateDraining, but its service
	// keeps running. The wait has no deadline. A handover reaches this phase only if it is optional and the service has
	// jobs.
	//
	// The input JobsEnded, the reply to that event, ends the phase. If JobsEnded says that a job had to be waited for,
	// the next phase is phaseSeekingAgain. If no job was running, the next phase is phaseStopping. The phase also ends
	// if the handover is cancelled, or if it becomes compulsory, which stops the service at once.
	phaseAwaitingJobs

	// phaseSeekingAgain is like phaseSeeking, but the master remains in StateDraining. The search is repeated because
	// the successor may have been lost while the jobs ran. If the search succeeds, the handover returns to
	// phaseAwaitingJobs, because another job may have started during the search.
	phaseSeekingAgain

	// phaseStopping means that EventStopWork was emitted, so the handover cannot be called off any more. The master
	// keeps renewing its lease. WorkStopped ends the phase.
	phaseStopping

	// phaseSealing means that the service has stopped, and that EventSeal was emitted to make the cache read-only. The
	// successor now copies the writes that it still lacks. The master resigns when the input Sealed arrives, when the
	// deadline passes, or when the successor falls silent.
	phaseSealing
)

// handover is a planned change of master. It begins when this master first asks a peer to take over, and ends
// when this master resigns, or calls it off.
type handover struct {
	kind  handoverKind
	phase handoverPhase

	// These fields describe the order.
	reason             string
	cause              Cause
	requestedSuccessor heartbeat.InstanceID // It is zero if the best peer is to take over.
	orderedBy          heartbeat.InstanceID // This peer has sent the order. It is zero if the order was given locally.
	orderedAt          time.Duration        // The handover began at this time.
	abandoned          bool                 // The caller that ordered it no longer waits for the outcome.

	// These fields describe the search for a successor.
	search     successorSearch
	successor  heartbeat.InstanceID   // This is the peer that was most recently asked to take over.
	askedAt    time.Duration          // The first request to that peer was sent at this time.
	askedPeers []heartbeat.InstanceID // These peers were already asked in the present round.
	// successorName is the name of the requested successor, or of the peer that has agreed to take over. Unlike an id,
	// the name stays the same when the peer restarts.
	successorName string
	waitReported  bool // An event has already reported that this master waits for a successor.

	// deadline ends the present wait for the successor. The master first waits for the successor's READY packet, and
	// later for the successor to copy the rest of the log. The value is 0 if the master is not waiting.
	deadline            time.Duration
	awaitSuccessorUntil time.Duration // Until then this master waits for a successor that is not ready yet.
	askAgainUntil       time.Duration // Until then this master repeats its request to a peer that has not answered.
	nextPrepareAt       time.Duration // At this time the request to take over is sent again.

	// testWriteSaveSeq is the Output.SaveSeq of a save that tests this master's disk. The successor may need this
	// instance's vote, and this instance can vote only if it can save the vote to disk.
	testWriteSaveSeq uint64
	peersTestingDisk []diskTestingPeer
}

// isActive reports whether a handover is under way.
func (h *handover) isActive() bool { return h.phase != phaseNone }

// holdsStop reports whether this master is already in StateDraining, but delays the stop of its service for jobs.
func (h *handover) holdsStop() bool {
	return h.phase == phaseAwaitingJobs || h.phase == phaseSeekingAgain
}
