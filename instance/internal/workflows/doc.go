// Package workflows connects the engine of durable workflows to an instance. [Runs] describes, searches, retries and
// cancels runs for package workflows.
package workflows
