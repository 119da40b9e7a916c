// Package earlykeeper has two helper processes, which run the same binary as their instance.
//
// The keeper serves a Go program that runs a function, and no command. It sends a death notice to the peers as soon as
// the program has died. Package workload describes that notice, and has the keeper for all other cases.
//
// The guard runs a notification or a fence command. It kills the command and all its descendants when the instance
// ends, so that a fence agent cannot switch a machine off long after it was asked to.
//
// A helper must not initialise the program's own packages, which may open files or need variables. Go initialises
// packages in the order of their import paths, each as soon as its imports are done. So this package imports nothing
// but syscall, and does all its work in its init function. It thereby comes before package os, and before every
// package that imports os, directly or not.
package earlykeeper

// Variable is the environment variable that makes a process the keeper.
const Variable = "_INTERLOK_HA_KEEPER"

// GuardVariable is the environment variable that makes a process a guard. Its arguments are the words "interlok-ha
// keeper guard", the command's path, and the command's argv. Its file descriptor 3 is a socket to the instance.
const GuardVariable = "_INTERLOK_HA_GUARD"

// Outcome is what a guard sends to its instance when the command has ended, in the machine's byte order.
type Outcome struct {
	StartError uint32 // the errno if the command could not be started, otherwise 0
	WaitStatus uint32
}

// OrderSize is the size of what the instance sends to the keeper. The last field is for how long the keeper may
// outlive the instance, in nanoseconds, big endian.
//
//	| instance 16 | secret 32 | linger 8 |
const OrderSize = 16 + 32 + 8
