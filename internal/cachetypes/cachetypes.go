// Package cachetypes has what the cache shares with the clients of an instance. They import this package in its place,
// so that a program with workflows links neither the cache nor memberlist.
package cachetypes

import "errors"

// Errors that both package cache and package flow export.
var (
	ErrNotMaster = errors.New("cache: this instance is not the master")
	ErrFull      = errors.New("cache: too many entries in flight")
)

// LogTerm is the part of the log that one master has written.
type LogTerm struct {
	Epoch  uint64 `json:"epoch"`
	Master string `json:"master"` // id of the instance
	From   uint64 `json:"from"`   // number of the first record
}
