package folder

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func withMarkers(t *testing.T, test func(r *rig)) {
	withRig(t, func(r *rig) {
		r.options.Marker = "*.ok"
		test(r)
	})
}

func TestEachUploadWaitsForItsOwnMarker(t *testing.T) {
	for _, tt := range []struct{ pattern, marker, file, ownMarker, otherMarker string }{
		{"", "*.done", "a.csv", "a.csv.done", "a.done"},
		{"*.csv", "*.Ok", "Day.CSV", "Day.OK", "Days.ok"},
		{"*.csv", ".*.ready", "a.csv", ".a.ready", "a.ready"},
		{"i-*.csv", "ready-*", "İ-7.csv", "ready-7", "ready--7"},
	} {
		t.Run(tt.marker, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.options.Pattern = tt.pattern
				r.options.Marker = tt.marker
				r.upload(tt.otherMarker, "", 1)
				r.promote()

				for day := 1; day <= 2; day++ {
					r.upload(tt.file, "half", day)
					r.pass(time.Minute)
					r.upload(tt.file, "whole", day)
					r.upload(tt.ownMarker, "", day)
					r.pass(15 * time.Second)
				}

				r.wantPosts("whole", "whole")
				r.wantFiles("done/HASH/"+tt.file, "done/HASH/"+tt.file, "in/"+tt.otherMarker)
				r.wantAdvice("")
			})
		})
	}
}

func TestMarkerThatGetsItsContentLateIsKept(t *testing.T) {
	withMarkers(t, func(r *rig) {
		r.upload("a", "content", 1)
		r.promote()
		r.pass(time.Minute)

		r.upload("a.ok", "", 1)
		r.pass(5 * time.Second)
		r.upload("a.ok", "checksum", 1)
		r.pass(15 * time.Second)
		r.wantPosts("content")
		r.wantFiles("done/HASH/a", "done/HASH/a.ok")
	})
}

func TestMarkerIsDurablyGoneBeforeItsFileGetsAHash(t *testing.T) {
	for content, steps := range map[string][]string{
		"": {"sync in"},
		"checksum": {
			"sync in/a.ok", "mkdir done", "sync .", "mkdir done/HASH", "sync done",
			"rename done/HASH/a.ok", "sync done/HASH", "sync in",
		},
	} {
		withMarkers(t, func(r *rig) {
			r.handle = func(context.Context, *os.File) error {
				r.disk.intercept(nil)
				return nil
			}
			r.postDiskCalls()
			r.upload("a", "content", 1)
			r.upload("a.ok", content, 1)
			r.promote()
			r.pass(15 * time.Second)

			claim := []string{
				"sync in/a", "mkdir work", "sync .", "mkdir work/new", "sync work",
				"rename work/new/a", "sync work/new", "sync in",
			}
			identify := []string{
				"sync work/new/a", "mkdir work/HASH", "sync work",
				"rename work/HASH/a", "sync work/HASH", "sync work/new",
			}
			r.wantPosts(slices.Concat(claim, steps, identify)...)
		})
	}
}

func TestPowerCutLeavesNoMarkerAndStrandsNoFile(t *testing.T) {
	for _, tt := range []struct{ marker, source, target string }{
		{"", "in/a", "work/new/a"},
		{"", "work/new/a", "work/HASH/a"},
		{"checksum", "in/a", "work/new/a"},
		{"checksum", "in/a.ok", "done/HASH/a.ok"},
		{"checksum", "work/new/a", "work/HASH/a"},
	} {
		for leaves, cut := range cuts {
			t.Run(tt.marker+" "+tt.target+" leaves "+leaves, func(t *testing.T) {
				withMarkers(t, func(r *rig) {
					r.upload("a", "content", 1)
					r.upload("a.ok", tt.marker, 1)
					r.promote()
					r.cutPowerAt("rename "+tt.target, func(path string) error { return cut(path, r.path(tt.source)) })

					r.promote()
					r.pass(15 * time.Second)
					r.wantPosts("content")
					r.only("done/*/a")
					if tt.marker != "" {
						r.only("done/*/a.ok")
					}

					r.must(os.RemoveAll(r.path("done")))
					r.wantFiles()
				})
			})
		}
	}
}

func TestUploadDuringATakeoverKeepsOnlyItsOwnMarker(t *testing.T) {
	for markerDay, want := range map[int][]string{1: {"first"}, 2: {"first", "second"}} {
		withMarkers(t, func(r *rig) {
			r.upload("a", "first", 1)
			r.upload("a.ok", "", 1)
			r.promote()
			r.cutPowerAt("sync in", func(string) error { return nil })

			r.upload("a", "second", 2)
			r.upload("a.ok", "", markerDay)
			r.promote()
			r.pass(time.Minute)
			r.wantPosts(want...)
		})
	}
}

func TestMarkerOfAnOverwrittenFileDoesNotVouchForTheNext(t *testing.T) {
	withMarkers(t, func(r *rig) {
		release := r.blockOn("a")
		for _, name := range []string{"a", "a.ok", "b", "b.ok"} {
			r.upload(name, name, 1)
		}
		r.promote()
		r.pass(15 * time.Second)

		for _, content := range []string{"ha", "half"} {
			r.upload("b", content, 2)
			r.pass(15 * time.Second)
			release()
		}
		r.wantPosts("a")
		r.wantAdvice("was overwritten")

		r.upload("b", "whole", 2)
		r.upload("b.ok", "", 2)
		r.pass(15 * time.Second)
		r.wantPosts("a", "whole")
	})
}

func TestMissingMarkerIsReportedUntilItArrives(t *testing.T) {
	logged := logOf(t, func(r *rig) {
		r.options.Marker = "*.ok"
		r.upload("a", "content", 1)
		r.promote()
		r.pass(markerPatience - time.Minute)
		r.wantAdvice("")

		r.pass(2 * time.Minute)
		r.wantAdvice(r.path("in/a") + " has waited an hour for its marker a.ok; touch")
		r.wantPosts()

		r.upload("a.ok", "", 1)
		r.pass(15 * time.Second)
		r.wantAdvice("")
		r.wantPosts("content")
	})

	for _, line := range []string{"INFO folder: a file waits for its marker", "WARN folder: a file has waited"} {
		if got := strings.Count(logged, line); got != 1 {
			t.Errorf("%q was logged %d times, want once", line, got)
		}
	}
}
