package delivery

import "context"

type parcelKey struct{}

// WithParcel returns the context with which to begin a parcel. That is a step which has the given id of its own, but
// belongs to its caller's message.
func WithParcel(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, parcelKey{}, id)
}

// Parcel returns the own id of a step that belongs to its caller's message, as set by [WithParcel], or "".
func Parcel(ctx context.Context) string {
	id, _ := ctx.Value(parcelKey{}).(string)
	return id
}

type moreParcelsKey struct{}

// WithMoreParcels returns the context for a fence that also begins the steps with these own ids, so that they share its
// commit.
func WithMoreParcels(ctx context.Context, ids []string) context.Context {
	return context.WithValue(ctx, moreParcelsKey{}, ids)
}

// MoreParcels returns the ids from [WithMoreParcels].
func MoreParcels(ctx context.Context) []string {
	ids, _ := ctx.Value(moreParcelsKey{}).([]string)
	return ids
}
