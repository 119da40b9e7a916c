// Package adminclient calls the HTTP API of an instance on its Unix socket. [Find] finds the instance that runs on this
// machine. The command line calls it with a [Client], and a library with [OpenStream].
package adminclient
