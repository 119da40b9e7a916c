// Package addresses is the extension for floating addresses. It configures their holder for one instance, and words the
// findings about them. A master adds the addresses to its machine before its service starts, and removes them after the
// service has ended.
package addresses

import (
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/service/vipholder"
)

// Config holds what the floating addresses need from their instance.
type Config struct {
	Settings *config.Settings
	Install  *finding.Installation // where advised settings are changed
	Log      zerolog.Logger

	Until  func() time.Duration                   // returns when the permission to work ends, on CLOCK_BOOTTIME
	View   func() election.View                   // returns the state of the election
	GiveUp func(why string, cause election.Cause) // starts a handover; must not block
}

// Floating holds the floating addresses of one instance, and watches who answers for them.
type Floating struct {
	*vipholder.Holder
	cfg Config
}

// New prepares the addresses in failover.address. It returns an error if this machine cannot have them.
func New(cfg Config) (*Floating, error) {
	lease := cfg.Settings.Down()
	holder, err := vipholder.New(vipholder.Config{
		Addresses: cfg.Settings.Network.Addresses,
		Over:      lease / 5, // no other instance becomes master in this time
		Short:     lease < vipholder.ShortLease,
		Log:       cfg.Log,
		Until:     cfg.Until,
		Master:    func() (string, time.Duration) { return answeringMaster(cfg.View(), lease) },
		Failed: func(err error) {
			cfg.Log.Error().Err(err).Msg("A floating address cannot be held; handing mastership over")
			cfg.GiveUp("a floating address cannot be held", election.CauseWorkload)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("failover.address: %w", err)
	}
	return &Floating{Holder: holder, cfg: cfg}, nil
}

// Facts returns a snapshot of what the probes of the addresses have found.
func (f *Floating) Facts() *Facts {
	return &Facts{Settings: f.cfg.Settings, Install: f.cfg.Install, Silences: f.Silences(), Rivals: f.Rivals()}
}

// answeringMaster returns the name of the master that this instance follows, and the age of its last heartbeat, if
// that master has to answer for the floating addresses now. Otherwise it returns "". A master that is starting is
// exempt, because it may still wait for a fence. So is one with a broken interface, because it reports that itself.
func answeringMaster(v election.View, lease time.Duration) (name string, age time.Duration) {
	const excuses = announce.ReasonStarting | announce.ReasonAddress
	if m := roles.Followed(v); m.State == heartbeat.StateMaster && m.Age < lease && m.Why&excuses == 0 {
		return m.Name, m.Age
	}
	return "", 0
}
