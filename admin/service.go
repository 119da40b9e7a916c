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
}
