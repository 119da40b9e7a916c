// Package workflows connects the engine of durable workflows to an instance. [New] gives the engine the instance's
// cache and plugins. [Runs] describes, searches, retries and cancels runs for package messages. The findings about runs
// come from the engine itself.
package workflows
