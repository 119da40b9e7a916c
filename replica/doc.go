// Package replica joins an election and a cache, so that each new master has what the previous one has committed. The
// program [examples/parts] wires all parts of the design by hand.
//
// A program opens its cache and creates its manager through one [Replica], with the same id, and then runs both:
//
//	r := replica.New(replica.Config{HeartbeatPort: 2711})
//	c, err := r.OpenCache(cache.Config{Instance: cache.InstanceID(id), …})
//	manager, err := r.NewManager(failover.Config{Election: election.Config{Self: id, …}, …})
//
// The program's [failover.Work] calls [cache.Cache.Promote] when a term begins or gets a new epoch, and
// [cache.Cache.Release] when a term is lost. The Replica passes everything else between the two parts.
//
// [examples/parts]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/parts
package replica
