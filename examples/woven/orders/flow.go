package orders

import "context"

// Flow is a Workflow that calls its services in order, and then its producer.
type Flow struct {
	Services []Service
	Producer Producer
}

// OnMessage processes one customer order: it calls each service and then the producer, which publishes the
// result. It stops at the first error. The word once refuses an order that is done.
//
//profiler:step orders workflow once
func (f *Flow) OnMessage(ctx context.Context, o *Order) (err error) {
	for _, s := range f.Services {
		if err := s.DoService(ctx, o); err != nil {
			return err
		}
	}
	_, err = f.Producer.Produce(ctx, o)
	return
}
