package flow_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
)

// The carrier fails once. The cluster tries the shipment again, and does not repeat the charge.
func Example() {
	charge := func(ctx context.Context) (string, error) {
		fmt.Println("charging with the key", flow.Key(ctx))
		return "receipt-1", nil
	}
	isCarrierDown := true
	ship := func(ctx context.Context) (string, error) {
		fmt.Println("shipping with the key", flow.Key(ctx))
		if isCarrierDown {
			isCarrierDown = false
			return "", errors.New("the carrier is down")
		}
		return "parcel-1", nil
	}
	orders := flow.Define("purchases", func(ctx context.Context, item string) (string, error) {
		if _, err := flow.Step(ctx, "charge", charge); err != nil {
			return "", err
		}
		parcel, err := flow.Step(ctx, "ship", ship, flow.Backoff(10*time.Millisecond))
		return item + " in " + parcel, err
	})

	ctx := context.Background()
	cluster, leave := joinAlone(ctx, orders)
	defer leave()

	err := cluster.Do(ctx, func(ctx context.Context) error { return orders.Start(ctx, "o-17", "kettle") })
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(orders.Wait(ctx, "o-17"))
	// Output:
	// charging with the key purchases/o-17/charge#1
	// shipping with the key purchases/o-17/ship#1
	// shipping with the key purchases/o-17/ship#1
	// kettle in parcel-1 <nil>
}

// joinAlone starts a cluster of one instance on loopback, and waits until that instance is master.
func joinAlone(ctx context.Context, workflows ...flow.Definition) (cluster *ha.Cluster, leave func()) {
	dir, err := os.MkdirTemp("", "flow")
	if err != nil {
		log.Fatal(err)
	}

	isMaster := make(chan struct{})
	announce := sync.OnceFunc(func() { close(isMaster) })
	cluster, err = ha.Join(ctx, ha.Config{
		Cluster:   fmt.Sprint("example-", os.Getpid()),
		Lease:     2 * time.Second,
		Workflows: workflows,
		Log:       slog.New(slog.DiscardHandler),
		Set:       []string{"failover.interface=lo", "failover.port=27162", "failover.state.dir=" + dir},
		Work: func(ctx context.Context, _ *instance.Master) error {
			announce()
			<-ctx.Done()
			return nil
		},
	})
	if err != nil {
		log.Fatal(err)
	}

	<-isMaster
	return cluster, func() {
		_ = cluster.Close()
		_ = os.RemoveAll(dir)
	}
}
