package admin

// The states of the service.
const (
	ServiceWorks   = "works"
	ServiceDown    = "down"
	ServiceUnknown = "unknown"
)

// Service says whether the service works, as far as the instance that sends the status can know.
type Service struct {
	// State is "works", "down" or "unknown". It describes this moment, whereas the problem service-down is
	// reported only for an outage that lasts longer than a takeover.
	State string `json:"state"`
	// Instance is the name of the master. It is empty while the service is down.
	Instance string `json:"instance,omitempty"`
	// Since is when the state began. OrEarlier is true if it may have begun before this instance started.
	Since     Time `json:"since"`
	OrEarlier bool `json:"orEarlier,omitempty"`
	// Why explains why the service is down, or why its state is unknown.
	Why string `json:"why,omitempty"`
	// HealthError is the error of the master's last health check, while the service is down. On a slave it can be
	// some seconds old.
	HealthError string `json:"healthError,omitempty"`
	// Successor names the instance that is elected, but has to copy the cache before it starts the service.
	Successor string `json:"successor,omitempty"`
	// FailingSince is set on a master whose health check fails, but not yet often enough to change State.
	FailingSince *Time `json:"failingSince,omitempty"`

	// Units and Addresses are the systemd units and the floating addresses. A witness lists those of the master.
	Units     List[string] `json:"units,omitempty"`
	Addresses List[string] `json:"addresses,omitempty"`
}
