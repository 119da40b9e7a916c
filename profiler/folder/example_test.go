package folder_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

// A price list waits for its marker, and is converted to a file for another system.
func Example() {
	dir := folderWith(map[string]string{"day.csv": "item,price\nkettle,30\ncup,4\n", "day.csv.done": ""})
	defer os.RemoveAll(dir)
	labels := filepath.Join(dir, "labels.txt")

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	convert := func(ctx context.Context, f *os.File) error {
		defer stop() // A real program goes on with the next file.
		_, err := folder.Produce(ctx, "labels", labels, func(ctx context.Context, w io.Writer) error {
			for row, err := range folder.Rows(f, "item", "price") {
				if err != nil {
					return err
				}
				fmt.Fprintf(w, "A %s costs %s.\n", row["item"], row["price"])
			}
			return nil
		})
		return err
	}

	files := inMemory().Workflow("files") // A program gets its profiler from profiler.Connect, or from package ha.
	options := folder.Options{Dir: dir, Pattern: "*.csv", Marker: "*.csv.done", Quiet: 10 * time.Millisecond}
	check(folder.Consume(ctx, files, options, convert))

	content, err := os.ReadFile(labels)
	check(err)
	fmt.Print(string(content))
	// Output:
	// A kettle costs 30.
	// A cup costs 4.
}
