package watermill

import (
	"context"
	"sync"
	"time"

	"github.com/ThreeDotsLabs/watermill/message"
)

// runInVirtualTime starts a router in a bubble of package synctest. The result ends its subscriptions, lets the
// pauses of its handlers pass, and returns when the router has closed.
//
// A router closes itself when its last subscription ends, and holds a mutex while it waits for its handlers. Virtual
// time stands still while another goroutine waits for that mutex, so a handler that pauses would never return. One
// more subscription therefore keeps the router open until the pauses are over.
func runInVirtualTime(router *message.Router) (stop func()) {
	keptOpen := make(silence)
	router.AddConsumerHandler("keep open", "silence", keptOpen, func(*message.Message) error { return nil })

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = router.Run(ctx) })
	<-router.Running()

	return sync.OnceFunc(func() {
		cancel()
		time.Sleep(time.Minute)

		close(keptOpen)
		running.Wait()
	})
}

// silence is a subscriber without messages. Its subscription lasts until the channel is closed.
type silence chan *message.Message

func (s silence) Subscribe(context.Context, string) (<-chan *message.Message, error) { return s, nil }

func (silence) Close() error { return nil }
