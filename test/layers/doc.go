// Package layers contains tests of the rules for all packages: who may import whom by the groups of ARCHITECTURE.md,
// and who may read the environment, exit, or look at the clock. It also checks that the files of the largest packages
// belong to the parts that their comments list. It has no code of its own.
package layers
