package adminserver

// These constants limit how many requests of each kind one listener serves at a time. The limits keep
// connections free for urgent requests, such as one to hand mastership over.
const (
	maxStreams = 64  // streams, which last until the client hangs up
	maxWorkers = 256 // requests of commands in warm standby, which wait until the instance is master
	maxWaits   = 128 // writes, which have a body of up to 1 MiB and wait for the slaves
	maxLists   = 2   // requests for lists, which copy a part of the cache and block it meanwhile
	maxSlow    = 2   // requests that copy a part of the cache, have a body of up to 8 MiB, or wait for other instances
)
