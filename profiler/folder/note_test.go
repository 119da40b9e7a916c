package folder

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// postThenHang returns a handler that posts its file in an effect. Its first call then lasts until a takeover.
func (r *rig) postThenHang() handler {
	hasHung := false
	return func(ctx context.Context, f *os.File) error {
		_, err := profiler.Effect(ctx, "post", "", func(ctx context.Context, _ string) (any, error) {
			return nil, r.postContent(ctx, f)
		})
		if err != nil || hasHung {
			return err
		}

		hasHung = true
		_, err = profiler.Effect(ctx, "hang", "", func(ctx context.Context, _ string) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		return err
	}
}

func TestNextMasterNoticesThatTheContentHasChanged(t *testing.T) {
	for rewritten, want := range map[string]string{"price=12": "done/HASH/a", "price=1234": "error/HASH/a"} {
		withRig(t, func(r *rig) {
			r.handle = r.postThenHang()
			r.upload("a", "price=12", 1)
			r.promote()
			r.pass(15 * time.Second)

			r.must(os.WriteFile(r.only("work/*/a"), []byte(rewritten), 0o666))
			r.promote()
			r.pass(15 * time.Second)
			r.wantPosts("price=12")
			r.wantFiles(want)
		})
	}
}

func TestCorrectionOutlastsATakeover(t *testing.T) {
	withRig(t, func(r *rig) {
		afterRetry := r.postThenHang()
		r.handle = func(ctx context.Context, f *os.File) error {
			if info, err := f.Stat(); err != nil || info.Size() == 0 {
				return profiler.Permanent(errors.New("the file is empty"))
			}
			return afterRetry(ctx, f)
		}
		r.upload("a", "", 1)
		r.promote()
		r.pass(15 * time.Second)

		r.must(os.WriteFile(r.only("error/*/a"), []byte("price=12"), 0o666))
		r.retry("a")
		r.pass(5 * time.Second)
		r.wantFiles("work/HASH/a")

		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts("price=12")
		r.wantFiles("done/HASH/a")
	})
}

func TestFileThatChangesBetweenItsAttemptsFails(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = func(_ context.Context, f *os.File) error {
			if info, err := f.Stat(); err != nil || info.Size() > 4 {
				return err
			}
			return errors.New("the receiver is down")
		}
		r.upload("a", "half", 1)
		r.promote()
		r.pass(10*time.Second + time.Second/2)

		r.must(os.WriteFile(r.only("work/*/a"), []byte("half and half"), 0o666))
		r.wantGivenUp("has changed during its delivery")

		r.retry("a")
		r.pass(3 * time.Second)
		r.wantFiles("done/HASH/a")
	})
}
