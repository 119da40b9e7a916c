package delivery

import "context"

// ResultRoomKey is the key under which the context of a handler has the result of [ResultRoom].
type ResultRoomKey struct{}

// ResultRoom returns how many bytes of results the message in ctx can still store.
func ResultRoom(ctx context.Context) int {
	room, _ := ctx.Value(ResultRoomKey{}).(int)
	return room
}
