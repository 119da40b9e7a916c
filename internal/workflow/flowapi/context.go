package flowapi

// EngineKey is the key of an [Engine] in a context. Package flow uses that engine in place of those with which the
// workflow is registered, so that each parallel test can have its own.
type EngineKey struct{}
