// Package growth measures whether work costs more while many other messages are in flight, as they are after an outage.
// It runs a program under interlok-ha run, in a cluster of three with the settings of init.
//
//	SYSTEM_TESTS=1 go test -v -measure
//
// TestGrowth prints the cost of one delivery, file, step, record and request, alone and beside the numbers of others
// that -beside lists. TestTakeover prints how long the next master takes to resume the first of the most others. With
// -release=DIR, both measure the program and the library of the source in DIR.
package growth
