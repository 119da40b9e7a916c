package folder

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestInvalidOptionIsNamed(t *testing.T) {
	for want, options := range map[string]Options{
		"Dir is empty":          {},
		"how an upload ends":    {Dir: "feeds", Pattern: "*.csv"},
		`Pattern is "a*["`:      {Dir: "feeds", Pattern: "a*["},
		`Pattern is "in/*.csv"`: {Dir: "feeds", Pattern: "in/*.csv"},
		"Quiet is 10ns":         {Dir: "feeds", Quiet: 10},
		`Marker is ".done"`:     {Dir: "feeds", Marker: ".done"},
		`Pattern is "*.c?v"`:    {Dir: "feeds", Pattern: "*.c?v", Marker: "*.ok"},
		"would be markers":      {Dir: "feeds", Pattern: "*.csv", Marker: "*.CSV"},
	} {
		t.Run(want, func(t *testing.T) {
			p, _ := profilertest.New(t)
			err := Consume(t.Context(), p.Workflow("files"), options, nil)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Consume = %v, want an error with %q", err, want)
			}
		})
	}
}

// BenchmarkBacklog measures how long three instances need for a folder of small files, from the first to the last.
func BenchmarkBacklog(b *testing.B) { benchmarkBacklog(b, "") }

// BenchmarkMarkers is like BenchmarkBacklog, with an empty marker for each file.
func BenchmarkMarkers(b *testing.B) { benchmarkBacklog(b, "*.ok") }

func benchmarkBacklog(b *testing.B, marker string) {
	for _, files := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			master := hatest.New(b, 3, ha.Config{Lease: 3 * time.Second}, nil).Master()
			step := master.Profiler().Workflow("files")

			for b.Loop() {
				b.StopTimer()
				options := Options{Dir: writeBacklog(b, files, marker), Quiet: time.Second, Marker: marker}
				ctx, stop := context.WithCancel(b.Context())
				delivered := 0

				err := Consume(ctx, step, options, func(context.Context, *os.File) error {
					b.StartTimer()
					delivered++
					if delivered == files {
						stop()
					}
					return nil
				})
				stop()
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func writeBacklog(b *testing.B, files int, marker string) (dir string) {
	dir = b.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "in"), 0o777); err != nil {
		b.Fatal(err)
	}
	for i := range files {
		if err := os.WriteFile(filepath.Join(dir, "in", fmt.Sprint(i)), []byte("item\nkettle\n"), 0o666); err != nil {
			b.Fatal(err)
		}
		if marker == "" {
			continue
		}

		name := strings.Replace(marker, "*", fmt.Sprint(i), 1)
		if err := os.WriteFile(filepath.Join(dir, "in", name), nil, 0o666); err != nil {
			b.Fatal(err)
		}
	}
	return dir
}
