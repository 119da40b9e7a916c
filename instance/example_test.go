package instance_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/socketdir"
)

// A tool reads the status and the cache of an instance through its socket. On a server, [adminclient.Find] finds that
// socket under /run/interlok-ha.
func Example_tool() {
	withInstance(func(ctx context.Context, socket string) error {
		client := adminclient.New(socket)
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		fmt.Println("the master of", status.Cluster, "is", status.Master.Name)

		page, err := client.CacheList(ctx, "FAILOVER_CACHE", admin.CacheQuery{})
		if err != nil {
			return err
		}
		for _, entry := range page.Entries {
			fmt.Println(entry.Key, "is", entry.State)
		}
		return nil
	})
	// Output:
	// the master of shop is a
	// o-17 is done
}

// withInstance runs a cluster of one instance, delivers an order, and then calls the tool.
func withInstance(tool func(ctx context.Context, socket string) error) {
	home, err := socketdir.Make("example", len("/a.sock"))
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(home) }()

	cfg := instance.Config{
		Environ:    []string{"HOME=" + home},
		SocketPath: filepath.Join(home, "a.sock"),
		Set: []string{
			"failover.cluster=shop", "failover.name=a", "failover.interface=lo", "failover.port=27160",
			"failover.delay=200", "failover.retries=10", "failover.state.dir=" + filepath.Join(home, "state"),
		},
	}
	err = instance.Run(context.Background(), cfg, func(ctx context.Context, m *instance.Master) error {
		handle := func(context.Context) error { return nil }
		if err := m.Profiler().Workflow("orders").Deliver(ctx, "o-17", handle); err != nil {
			return err
		}
		return tool(ctx, cfg.SocketPath)
	})
	if err != nil {
		fmt.Println(err)
	}
}
