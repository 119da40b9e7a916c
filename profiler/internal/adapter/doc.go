// Package adapter contains the code that the adapters share: message ids, deliveries, pauses, and the reports of
// whether a source can be read.
//
// It is the only internal package that the modules franz, grpc, natshook and watermill import. A program may upgrade
// the core without them, so the names that they use have to stay compatible, which TestAPI in test/compat checks. That
// check does not look into other packages, so no exported name may show a type of another internal package.
package adapter
