// Package compat checks that programs, scripts and settings of the latest release work with this version.
//
// It compares names: both builds print facts, one a line, such as `flag run --name` or `setting failover.delay = 1000`,
// and each fact of the release must be one of this version. It also compares behaviour: with -all, the release's own
// tests and examples run against today's code, as far as they use only exported names.
//
// testdata/exceptions.txt lists the facts and tests that were given up on purpose, each with its reason.
package compat
