// Package layers contains tests of the rules for all packages: who may import whom, read the
// environment, exit, or look at the clock. It also checks that the files of the packages cache and election belong to
// the parts that their comments list. It has no code of its own.
package layers
