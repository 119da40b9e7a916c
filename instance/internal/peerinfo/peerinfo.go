// Package peerinfo has the questions that instances ask each other, and the answer about an instance's history, members
// and settings. Each release ignores the fields that later ones have added.
package peerinfo

import (
	"context"
	"encoding/json"
	"iter"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// These are the subjects of the questions. Package profile answers those about the profile.
const (
	// About requests an [Answer].
	About = "about"
	// History requests an [Answer] that needs only the history. That spares the peer reading its files of settings.
	History = "history"
	// Running requests from a master which messages it is processing.
	Running = "running"
	// ProfileIndex requests the list of the profile's pages, and ProfilePage the page with an id.
	ProfileIndex = "profile-index"
	ProfilePage  = "profile-page"
	// ProfileChanged requests that the receiver fetches the sender's new pages.
	ProfileChanged = "profile-changed"
)

// Answer is the information that an instance sends about itself. See PROTOCOL.md §6.12.
type Answer struct {
	// History also has the name and the id of the instance.
	admin.History
	// Members lists the cluster's members.
	Members statedir.List `json:"members"`
	// Report has the settings and keys of the instance. It may be nil if the peer's release is refused.
	Report *Report `json:"report"`
	// WorksForMs is how long the service has worked on the instance without a restart, or 0 if it does not work there.
	WorksForMs int64 `json:"worksForMs"`
	// Master is sent only by a master.
	Master *MasterReport `json:"master,omitempty"`
}

// MasterReport has what only the master knows, so that its slaves can show it.
type MasterReport struct {
	// Problems and Advice are the findings about messages, runs and their sources.
	Problems []admin.Finding `json:"problems,omitempty"`
	Advice   []admin.Finding `json:"advice,omitempty"`
	// Slaves describes the copies of the cache.
	Slaves []admin.CacheSlave `json:"slaves,omitempty"`
	// Consumers lets a slave count the same messages as unfinished as the master does.
	Consumers notices.Consumers `json:"consumers"`
	// HealthError is the error of the last health check, or "" if that check has passed.
	HealthError string `json:"healthError,omitempty"`
}

// Levels returns the levels of the instance that has sent the answer. They are zero if the answer is not that of an
// instance, because a program that runs a cache by itself may answer anything.
func (a Answer) Levels() release.Levels {
	if a.ID == "" {
		return release.Levels{}
	}

	var announced release.Levels
	if a.Report != nil {
		announced = a.Report.Levels
	}
	return announced.OrTooOld()
}

// Encode returns the answer as JSON.
func (a Answer) Encode() []byte {
	b, _ := json.Marshal(a) // Text and finite numbers can always be encoded.
	return b
}

// Ask sends a request to all peers, and returns their answers in the order of arrival. The request goes to every
// instance that the caches' gossip knows, so instances of a separately founded cluster may answer too.
type Ask func(context.Context) iter.Seq[Answer]

// Decode returns the answers that arrive in a channel, without those that are malformed.
func Decode(encoded <-chan cachetypes.Answer) iter.Seq[Answer] {
	return func(yield func(Answer) bool) {
		for b := range encoded {
			var a Answer
			if json.Unmarshal(b.Body, &a) == nil && !yield(a) {
				return
			}
		}
	}
}
