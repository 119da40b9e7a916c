// Package install does what a new user does. It gets the program with `go install` and the libraries with `go get`,
// builds and installs the packages, and runs the README's examples with them.
package install
