// Package carrier has woven producers in another package than their workflow.
package carrier

import "context"

type Parcel struct{ ID string }

//profiler:step ship producer
func Ship(context.Context, Parcel) error { return nil }

//profiler:step notify producer
func Notify(Parcel) error { return nil }
