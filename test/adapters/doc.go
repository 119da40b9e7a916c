// Package adapters tests services that use the adapters of package profiler, as commands of `interlok-ha run`. Each
// goes through a kill, a freeze and a switchover under load, and a receiver counts its effects. The package is a
// module of its own, so that the main module does not depend on the adapters' libraries.
//
//	SYSTEM_TESTS=1 go test -C test/adapters
//
// By default the test takes httphook.Middleware, a plain workflow with a producer, and franz.Consume with kfake. With
// -all it also takes gRPC, Watermill with the test itself as the broker, and NATS JetStream. With -full the
// load is higher, and it starts a real Kafka and a real RabbitMQ. That needs Java 25, Maven 3.10 and Debian's package
// rabbitmq-server; Maven fetches Kafka.
//
// TestSituations runs one table of situations through all six sources, with a cluster in memory. It needs no
// SYSTEM_TESTS. `make reference` prints that table, so add a row for each rule that all adapters have to share.
//
// The tests in forward_test.go produce consumed Kafka records, with and without kotel. They need no SYSTEM_TESTS.
//
// TestOperator takes franz.Consume and natshook.Consume through what the operator of a broker does. It uses three
// servers of NATS and three brokers of kfake, and each consumer has only the least permissions. With -full the brokers
// are Kafka 4, and the members of groups use both protocols.
//
// TestBatches needs -all or -full. It kills the master in the middle of profiler.Each under both consumers, and gets a
// given-up message delivered again as `messages show` advises.
//
// The tests named TestDeliver… need -full. They run the guides' programs for gRPC and RabbitMQ as printed,
// both adapters inside programs with package ha, and watermill-sql. They start Debian's rabbitmq-server and postgresql.
// One of them takes each broker of the guide's table for Watermill through a dead machine.
package adapters
