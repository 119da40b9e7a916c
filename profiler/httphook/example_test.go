package httphook_test

import (
	"context"
	"log"
	"net/http"
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

// The request is a producer of the order's workflow, and has the order's id in its header Message-Id.
func ExampleTransport() {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	client := http.Client{Transport: httphook.Transport(p.Producer("ship"), nil)}

	err = p.Workflow("orders", profiler.Once()).Do(ctx, "o-17", func(ctx context.Context) error {
		parcel := strings.NewReader("cheese")
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://carrier.example/parcels", parcel)
		if err != nil {
			return err
		}

		response, err := client.Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	if err != nil {
		log.Fatal(err)
	}
}
