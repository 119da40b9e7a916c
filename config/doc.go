// Package config reads the settings of one instance from ehcache.xml, bootstrap.properties (with
// adp-profiler.properties beside it), INTERLOK_HA_* variables and --set arguments. Each of those sources overrides
// those before it, and all override the built-in defaults.
//
// A program fills a [Source], calls [Load], and reads the fields of [Settings]. An error of Load is a [Faults].
//
// In the design of Interlok's failover, this package is the configuration. It reads Interlok's own files unchanged:
// failover.group, failover.port, failover.delay and failover.retries configure the heartbeats, and ehcache.xml
// configures FAILOVER_CACHE. The program [examples/parts] wires all parts of the design by hand.
//
// This reads a file and the environment:
//
//	s, err := config.Load(config.Source{File: "bootstrap.properties", Environ: os.Environ(), Hostname: "a"})
//	if err != nil {
//		log.Fatal(err)
//	}
//	fmt.Println(s.Name, s.Network.Group, s.Network.Port, s.Election.Delay, s.Election.Retries)
//
// [Load] returns [Settings], whose values are valid and fit together, or [Faults], a list
// of all faults with their places and remedies. keys.go has the table of all keys. An attribute of an
// ehcache.xml that means the same as a key is stored as the value of this key.
//
// The package takes the environment, the host name and the user as arguments, so the same input
// gives the same settings anywhere. It opens the files that the settings name (the bootstrap file,
// ehcache.xml, secrets) and reads no others. For the words of a refusal it looks whether the state
// directory is empty. It never logs or exits.
//
// The package does not check that a network interface exists, that an address is free, that a
// directory can be written, or that a plugin is built in. The packages that use the settings do.
//
// [examples/parts]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/parts
package config
