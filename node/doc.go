// Package node runs one instance of interlok-ha in a Go service.
//
// A new program should start with package [github.com/interlok-ha/interlok-ha/ha], which also has shared maps, jobs
// and forwarding of requests. Package node is for programs that need what ha leaves out: a file of settings, plugins
// of their own, or a command instead of a function.
//
// A service calls [Run] with a function, its work. Run calls the work each time this instance becomes master,
// and the context of the work ends when mastership ends. The work also gets a [Master], which has the messages
// that the last master left unfinished, the fencing token, and the profiler. [New] creates an instance that runs
// a command instead of a function.
//
// A goroutine cannot be stopped from outside. So if the work does not return soon after its context has
// ended, the whole process ends (see Config.Abort). One risk remains: a process that is frozen just before it
// writes to a database may complete that write after it has lost mastership. Only the database can prevent
// this, by refusing a token that is older than one it has seen.
//
// The implementation is in package [instance]. Package node adds the drivers for PostgreSQL, MySQL and etcd,
// which the setting failover.witness needs.
package node
