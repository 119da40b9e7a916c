// Command fsfs converts each CSV file in DIR/in to a file of JSON lines in OUT. docs/folder.md explains it.
//
//	interlok-ha dev -- fsfs DIR OUT
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: fsfs DIR OUT")
	}
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}

	// Each sender uploads under a name such as day.part, and then renames the file to day.csv.
	options := folder.Options{Dir: os.Args[1], Pattern: "*.csv", Renamed: true}
	files := p.Workflow("files", profiler.Attempts(20))
	log.Fatal(folder.Consume(ctx, files, options, convert))
}

// convert writes one file. If a crash interrupts it, the next master writes all rows again, so the loop is a plain one.
func convert(ctx context.Context, f *os.File) error {
	path := filepath.Join(os.Args[2], profiler.ID(ctx)+".jsonl")
	_, err := folder.Produce(ctx, "convert", path, func(ctx context.Context, w io.Writer) error {
		for row, err := range folder.Rows(f, "item", "price") {
			if err != nil {
				return err
			}
			_ = json.NewEncoder(w).Encode(row) // Produce notices an error of w.
		}
		return nil
	})
	return err
}
