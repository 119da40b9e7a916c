// Command folder posts each row of the CSV files in DIR/in to URL. docs/folder.md explains it.
//
//	interlok-ha dev -- folder DIR URL
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: folder DIR URL")
	}
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}

	// Each sender uploads under a name such as day.part, and then renames the file to day.csv.
	options := folder.Options{Dir: os.Args[1], Pattern: "*.csv", Renamed: true}
	files := p.Workflow("files", profiler.Attempts(20))
	log.Fatal(folder.Consume(ctx, files, options, func(ctx context.Context, f *os.File) error {
		return profiler.Each(ctx, "post", folder.Rows(f, "item", "price"), 16, post)
	}))
}

// post sends one row. If a crash interrupts it, the next master sends the row again with the same key.
func post(ctx context.Context, key string, row map[string]string) error {
	body, _ := json.Marshal(row) // A map of strings always has a JSON form.
	req, err := http.NewRequestWithContext(ctx, "POST", os.Args[2], bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {key}}
	resp, err := (&http.Client{Timeout: 4 * time.Second}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	// A permanent error rejects this row, and the others continue. After any other error the row is tried again.
	switch {
	case resp.StatusCode == http.StatusUnprocessableEntity:
		return profiler.Permanent(errors.New(resp.Status))
	case resp.StatusCode >= 300:
		return errors.New(resp.Status)
	}
	return nil
}
