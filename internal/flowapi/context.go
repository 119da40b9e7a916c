package flowapi

// EngineKey is the key of an [Engine] in a context. Package flow uses that one in place of those that the workflow is
// registered with, so that parallel tests can each have their own.
type EngineKey struct{}
