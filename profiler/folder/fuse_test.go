package folder

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestQuietAloneIsRefusedOnRclone(t *testing.T) {
	for _, mountedAfter := range []time.Duration{0, 3 * time.Second} {
		withRig(t, func(r *rig) {
			r.promote()()
			p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{plugin{r.ledger, r.notices}}})
			r.must(err)
			ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
			defer cancel()
			go func() { _ = p.Run(ctx) }()

			r.upload("a", "half", 1)
			time.AfterFunc(mountedAfter, func() { r.disk.mount(rclone) })
			r.pass(0)

			err = consume(ctx, p.Workflow("files"), r.options, r.handle, r.disk)
			if !errors.Is(err, errQuietOnRclone) {
				r.Errorf("with a mount after %v, Consume = %v, want %v", mountedAfter, err, errQuietOnRclone)
			}
			r.wantFiles("in/a")
		})
	}
}

func TestOtherDeclarationsAndMountsAreAccepted(t *testing.T) {
	for _, tt := range []struct {
		fuse     string
		renamed  bool
		warnings int
	}{{rclone, true, 0}, {sshfs, false, 0}, {"fuse.s3fs", false, 1}} {
		logged := logOf(t, func(r *rig) {
			r.disk.mount(tt.fuse)
			r.options.Renamed = tt.renamed
			r.upload("a", "content", 1)
			r.promote()

			r.pass(15 * time.Second)
			r.wantPosts("content")
		})

		if got := strings.Count(logged, "may cache the sizes"); got != tt.warnings {
			t.Errorf("%s causes %d warnings, want %d", tt.fuse, got, tt.warnings)
		}
	}
}

func TestProduceRefusesOnlyRclone(t *testing.T) {
	withProducer(t, func(r *rig) {
		r.options.Renamed = true
		r.disk.mount(rclone)
		r.promote()
		r.wantGivenUp("produce into a local folder")
		r.wantFiles("error/HASH/a")

		r.disk.mount(sshfs)
		r.retry("a")
		r.wantReceived("content")
	})
}
