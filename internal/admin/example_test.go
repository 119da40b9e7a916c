package admin_test

// This file does not import package instance. Go would compile that package, and all its parts that import admin, a
// second time for the tests of admin. Package instance has an example that runs a tool against a real instance.

import (
	"context"
	"fmt"
	"log"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// A tool reads the status and the cache of an instance through its socket.
func Example() {
	found, err := admin.Find("/run/interlok-ha", "shop", "")
	if err != nil {
		log.Fatal(err)
	}
	client := admin.NewClient(found.Path)

	ctx := context.Background()
	status, err := client.Status(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(status.Instance.Name, "is", status.Instance.Role)

	page, err := client.CacheList(ctx, "FAILOVER_CACHE", admin.CacheQuery{})
	if err != nil {
		log.Fatal(err)
	}
	for _, entry := range page.Entries {
		fmt.Println(entry.Key, "is", entry.State)
	}
}
