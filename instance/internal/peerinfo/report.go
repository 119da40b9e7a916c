package peerinfo

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/release"
)

// Report has the settings and keys of an instance. It contains no secret. See PROTOCOL.md §6.12.
type Report struct {
	// Settings has the values of config.Settings.Compared. The value of a command or URL is only "set" or empty.
	Settings map[string]string `json:"settings"`
	// Keys has the fingerprints of the accepted keys, beginning with the one that signs.
	Keys []string `json:"keys"`
	// Sums has the checksums of the settings that are commands or URLs, by the fingerprint of a cluster key and then by
	// setting. There is a set for each accepted key, so that two instances can compare them during a change of keys.
	Sums map[string]map[string]string `json:"sums,omitempty"`
	// Files says whether the instance runs with what its files contain.
	Files Files `json:"files,omitempty"`
	// Jobs has, for each job of a timer, when its last complete run on that machine began. It is not compared.
	Jobs map[string]time.Time `json:"jobs,omitempty"`
	// ManualStop is a recent `systemctl stop` of a unit that has ended a term. It is not compared with that of the
	// peers.
	ManualStop ManualStop `json:"manualStop,omitzero"`
	// OtherMasters has the names and addresses of the masters of another cluster whose heartbeats reach the instance.
	OtherMasters []string `json:"otherMasters,omitempty"`
	// FailedStart is set until the service has worked on that machine again, or an operator has acknowledged it.
	FailedStart FailedStart `json:"failedStart,omitzero"`
	// Levels says with which releases the instance may share a cluster. Its heartbeats have the same.
	Levels release.Levels `json:"levels,omitzero"`
}

// ManualStop describes a stop of a unit by an operator or a script, which has ended the term of Instance.
type ManualStop struct {
	Unit         string    `json:"unit"`
	Instance     string    `json:"instance"`
	Time         time.Time `json:"time"`
	Acknowledged bool      `json:"acknowledged,omitempty"`
}

// FailedStart says when and why a master gave up starting its service. The zero value means that none has failed.
type FailedStart struct {
	Time  time.Time `json:"time"`
	Cause string    `json:"cause"`
}

// Files is the state of an instance's files of settings and keys.
type Files string

// These are the states of the files.
const (
	Loaded  Files = ""
	Edited  Files = "edited"
	Invalid Files = "invalid"
)
