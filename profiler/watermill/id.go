package watermill

import "github.com/ThreeDotsLabs/watermill/message"

// ID returns the id of a message: the handler's name, a slash and the UUID. Outside of a Watermill
// router it returns only the UUID, and without a UUID it returns "".
func ID(msg *message.Message) string {
	handler := message.HandlerNameFromCtx(msg.Context())
	if handler == "" || msg.UUID == "" {
		return msg.UUID
	}
	return handler + "/" + msg.UUID
}
