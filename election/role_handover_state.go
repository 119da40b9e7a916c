package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// handoverKind says how much a master wants to give up its role. That decides which successors it accepts, how long it
// waits for one, and what it does if there is none.
type handoverKind uint8

const (
	// kindPrompt is the handover of a master that is not ready, or to a successor that is promoted by force. It waits
	// neither for jobs nor for a slave that is behind. Without a successor, the master stays.
	kindPrompt handoverKind = iota
	// kindOptionalMove is a switchover or a failback. It waits for jobs and for a slave that is behind, and an operator
	// can cancel it meanwhile. Without a successor that can take over quickly, the master stays.
	kindOptionalMove
	// kindOptionalDrain is a drain that is not forced. It is like kindOptionalMove, but any successor will do, even one
	// that has to win an ordinary election. If the master stays, the drain is undone.
	kindOptionalDrain
	// kindCompulsory follows a failure, a shutdown or a forced drain. The master resigns even without a successor.
	kindCompulsory
)

// kindOfOrder returns the kind of handover that an order from the caller begins.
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

// takesAnySuccessor reports whether this instance is not to stay master, so that a hindered peer is good enough.
func (k handoverKind) takesAnySuccessor() bool { return k == kindOptionalDrain || k == kindCompulsory }

// forced returns the kind that a handover has after its successor was promoted by force. It is no longer optional.
func (k handoverKind) forced() handoverKind {
	if k.takesAnySuccessor() {
		return kindCompulsory
	}
	return kindPrompt
}

// handoverPhase says how far a handover has got. The loss of mastership ends each phase.
type handoverPhase uint8

const (
	// phaseNone means that no handover is under way, and that all fields of handover are zero. An order to a working
	// master ends it.
	phaseNone handoverPhase = iota

	// phaseSeeking means that the master works in StateMaster, and asks one peer after the other to take over. It ends
	// when a peer has agreed, or when none is left to wait for. In the second case the kind decides whether the
	// handover goes on or is called off.
	phaseSeeking

	// phaseAwaitingJobs means that the search has succeeded, and that EventAwaitJobs was emitted. The master is in
	// StateDraining, but its work goes on, and no deadline runs. Only an optional handover of a work with jobs gets
	// here. JobsEnded ends the phase: phaseSeekingAgain follows if the caller had to wait, and otherwise phaseStopping.
	// A cancellation ends it too, and so does a compulsory order, which stops the work at once.
	phaseAwaitingJobs

	// phaseSeekingAgain is like phaseSeeking, but the master remains in StateDraining. The search is repeated because
	// the successor may have been lost while the jobs ran. If it succeeds, phaseAwaitingJobs follows again, because
	// another job may have started.
	phaseSeekingAgain

	// phaseStopping means that EventStopWork was emitted, so the handover cannot be called off any more. The master
	// keeps renewing its lease. WorkStopped ends the phase.
	phaseStopping

	// phaseSealing means that the work has stopped, that EventSeal was emitted, and that the successor copies the rest
	// of the log. The master resigns at Sealed, at the deadline, or when the successor falls silent.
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
	orderedBy          heartbeat.InstanceID // This peer has sent the order. It is zero for an order to this instance.
	orderedAt          time.Duration        // The handover began at this time.
	abandoned          bool                 // The caller that ordered it no longer waits for the outcome.

	// These fields describe the search for a successor.
	search     successorSearch
	successor  heartbeat.InstanceID   // This master has last asked this peer to take over.
	askedAt    time.Duration          // It began to ask that peer at this time.
	askedPeers []heartbeat.InstanceID // It has already asked these peers in the present round.
	// successorName names the requested successor, or the one that has agreed. Unlike an id, it outlasts a restart.
	successorName string
	waitReported  bool // An event has already reported that this master waits for a successor.

	// deadline ends the present wait for the successor: first for its READY, and later for its copy of the rest of the
	// log. It is 0 if this master is not waiting.
	deadline            time.Duration
	awaitSuccessorUntil time.Duration // Until then this master waits for a successor that is not ready yet.
	askAgainUntil       time.Duration // Until then it keeps asking a peer that has not answered.
	nextPrepareAt       time.Duration // It then asks the successor again whether it can take over.

	// testWriteSaveSeq is the Output.SaveSeq of a save that tests this master's disk. The test is needed because the
	// successor may depend on this instance's vote, which has to be stored first.
	testWriteSaveSeq uint64
	peersTestingDisk []diskTestingPeer
}

// isActive reports whether a handover is under way.
func (h *handover) isActive() bool { return h.phase != phaseNone }

// holdsStop reports whether this master is draining, although it has not told its work to stop.
func (h *handover) holdsStop() bool {
	return h.phase == phaseAwaitingJobs || h.phase == phaseSeekingAgain
}
