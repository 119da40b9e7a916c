// Package stored checks that whatever a release has stored opens whole, and that its open work goes on with the same
// idempotency keys. It builds no release, because testdata has a recording of each one:
//
//	VERSION/NAME.tar.gz    the state directories of one cluster, and perhaps its backup and its export
//	VERSION/NAME.txt       the settings of that cluster, what the release listed, and which calls its programs made
//	VERSION/init-*.tar.gz  the files of three machines after init and join, and after their cluster has run
//	VERSION/diverged.copy  a cache.copy with the rare flags of diverged entries, for the tests of package cache
//	VERSION/rows.json      rows of SQLAlchemy as results of steps, for the tests of the Python package
//	VERSION/register.json  the register of a witness
//	VERSION/token          a join token
//	VERSION/key.machine    the record of the machine that has a cluster key
//	VERSION/units          the files that `unit setup` has written for a timer
//
// The cluster "voters" has a quorum, and the work of the programs in testdata/shop. The cluster "pair" has no quorum,
// and has had some accidents. The cluster "single" has runs with rare fields.
// A cluster "after-VERSION" has gone back from that later release, which leaves forms that neither release writes
// alone. In "beside-VERSION" a slave has stored what a master of that release has written.
// The archive 0.1.0/maps.tar.gz is from a program with package ha, and 0.1.0/jar.tar.gz, which test/java opens, from an
// adapter with the jar. They have no listing.
// The two recordings from before 0.1.0 are named by their commits.
//
// Some formats expire, need a broker, or arise only from a rare accident. A test of their own package then has their
// bytes as a literal, which must never change. Examples are the pages of the profile, and the fingerprints of NATS.
//
// Run the tests with
//
//	SYSTEM_TESTS=1 go test ./test/compat/stored
//
// To record a release, run record.sh as root with a commit that has its version and its final formats, and commit the
// new folder before the release gets its tag. If the release stores something new, first add that to testdata/shop and
// to record_test.go. Never edit the recording of a tagged release or make it again, because users have such files.
// To add files to it, pass record.sh the names of their subtests.
//
// The recordings grow old, so the tests must not depend on their age. The id of a message says what is expected of it:
//
//	done…      has ended before the recording.
//	retried…   has failed permanently or is set aside, and is finished by `messages retry`.
//	misfit…    has received a signal of the wrong type, which `messages retry` skips.
//	sleeping…  sleeps for decades.
//	leftover…  has failed, and a master drops it from flight after a day. Its state is therefore not compared.
package stored
