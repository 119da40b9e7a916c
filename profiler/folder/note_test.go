package folder

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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

// leave creates files with their folders, as a former master has left them.
func (r *rig) leave(files map[string]string) {
	r.Helper()
	for name, content := range files {
		r.must(os.MkdirAll(filepath.Dir(r.path(name)), 0o777))
		r.must(os.WriteFile(r.path(name), []byte(content), 0o666))
	}
}

// Releases have stored such claims, so these paths must never change. The older file has the greater name and hash.
func TestStoredClaimsKeepTheirOrderAndTheirIDs(t *testing.T) {
	const older, newer = "2aad28b86b04ec7be20164e6", "010326a37f232fe0eba0a3a6"
	withRig(t, func(r *rig) {
		r.handle = r.postContent
		r.leave(map[string]string{
			"work/" + older + "/e.csv":                                 "older",
			"work/" + older + "/.interlok-claimed-1767225600000000001": "",
			"work/" + newer + "/b.csv":                                 "newer",
			"work/" + newer + "/.interlok-claimed-1767225600000000002": "",
		})

		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts("older", "newer")
		r.only("done/" + older + "/e.csv")
		r.only("done/" + newer + "/b.csv")
	})
}

// Releases have stored such notes too. A sender has replaced the first file, and the second one was never moved.
func TestStoredUncheckedClaimsAreMadeAgain(t *testing.T) {
	const replaced, unused = "eceeb0b3a93442016da42e17", "0b15805dbb42bc511a7477a4"
	const note = "/.interlok-unchecked-8d0f00ca"
	withRig(t, func(r *rig) {
		r.options.Pattern = "*.csv"
		r.handle = r.postContent
		r.leave(map[string]string{
			"work/" + replaced + "/c.csv": "replacement",
			"work/" + replaced + note:     "",
			"work/" + unused + note:       "",
		})

		r.promote()
		r.pass(15 * time.Second)
		r.wantPosts("replacement")
		if filepath.Base(filepath.Dir(r.only("done/*/c.csv"))) == replaced {
			r.Error("the replacement has the id of the file that was hashed")
		}
		if _, err := os.Stat(r.path("work/" + unused)); !errors.Is(err, os.ErrNotExist) {
			r.Errorf("the unused folder gives the error %v, want it removed", err)
		}
	})
}
