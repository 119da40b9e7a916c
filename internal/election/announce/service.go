package announce

// Service has facts about the sender's service, see PROTOCOL.md §1.5. The election only carries them. Their section has
// these fields, of which the flags are the lowest byte of a Service:
//
//	| flags 1 | addresses and units 1 | checksum 2 |
//
// The second byte has the number of addresses in its high four bits, and that of units in the low ones. A number above
// 15 is sent as 15.
type Service uint32

// The following constants are the facts about a service.
const (
	ServiceCommand  Service = 1 << iota // as master, the sender runs a command, units or a function
	ServiceCrashes                      // the sender is master, and its service crashes again and again
	ServiceFunction                     // the sender is a Go program, so its work is a function
	ServiceLacking                      // the sender lacks a part of the service that another candidate has
	ServiceListed                       // the sender describes its addresses and units, even if it has none
	ServiceWorkflow                     // the sender is master, and its status has the problem "workflow"
	ServiceInFlight                     // the sender is master, and its status has the problem "in-flight"
	// ServiceRivaled is set by a master if another machine answers for one of its floating addresses, and by a slave if
	// the master does not answer at such an address.
	ServiceRivaled
)

// ServiceOf describes the floating addresses and units of a candidate by their numbers and a checksum of their names.
func ServiceOf(addresses, units int, checksum uint16) Service {
	return ServiceListed | Service(min(addresses, 15))<<28 | Service(min(units, 15))<<24 | Service(checksum)<<8
}

// Size orders services by the number of their addresses, and then by that of their units.
func (s Service) Size() uint8 { return uint8(s >> 24) }

// Checksum returns the checksum that [ServiceOf] was given.
func (s Service) Checksum() uint16 { return uint16(s >> 8) }

// Has reports whether s contains all facts of t.
func (s Service) Has(t Service) bool { return s&t == t }

// Set adds the facts t to s if cond is true.
func (s *Service) Set(cond bool, t Service) { set(s, cond, t) }
