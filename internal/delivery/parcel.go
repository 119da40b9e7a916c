package delivery

import "context"

type parcelKey struct{}

// WithParcel returns the context with which to begin a step that belongs to its caller's message, although its argument
// has the given id of its own. Such an id is called a parcel, after the example of an order that ships several parcels.
func WithParcel(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, parcelKey{}, id)
}

// Parcel returns the own id of a step that belongs to its caller's message, as set by [WithParcel], or "".
func Parcel(ctx context.Context) string {
	id, _ := ctx.Value(parcelKey{}).(string)
	return id
}

type moreParcelsKey struct{}

// WithMoreParcels returns the context for a fence that also begins further runs of its producer, one for each of the
// ids under which they publish. All these runs then share one commit.
func WithMoreParcels(ctx context.Context, ids []string) context.Context {
	return context.WithValue(ctx, moreParcelsKey{}, ids)
}

// MoreParcels returns the ids from [WithMoreParcels].
func MoreParcels(ctx context.Context) []string {
	ids, _ := ctx.Value(moreParcelsKey{}).([]string)
	return ids
}
