// Package instance runs one instance of interlok-ha. It wires together the sockets, the election, the
// replicated cache, the hooks, the workload and the API. Start reading at [Run] and [New].
//
// This package imports no database driver for failover.witness. Package node re-exports this API with all
// drivers included, and explains how to use it in a Go service. For a smaller binary, import this package and
// only the driver that you need, such as witness/postgres.
//
// The logic is in other packages: election implements the protocol, config parses the settings, workload
// starts and stops the command, and mirror tracks the messages in flight. The parts of an instance lie in the
// folder internal; ARCHITECTURE.md lists them.
package instance
