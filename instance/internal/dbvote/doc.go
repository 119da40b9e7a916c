// Package dbvote gets the vote of a witness database for an instance (PROTOCOL.md §6.8).
//
// The database keeps one value, the register, which names the instance that has the witness's vote. To get
// the vote, an instance writes itself into the register. It keeps the vote only while it can be sure that no
// other instance has overwritten the register.
//
// [Voter] implements this rule as a state machine without a clock, goroutine or socket. Its inputs are this
// instance's heartbeats and the database's answers. Its outputs are database requests and synthetic
// heartbeats, which make the witness look like one more instance.
package dbvote
