package folder

import (
	"errors"
	"os"
	"testing"
)

// No test can make each of these calls hang, so this one checks that each has registered with the health.
func TestEachCallOfTheTreeIsWatchedForHanging(t *testing.T) {
	file := place{folder: inFolder, name: "a"}
	for name, use := range map[string]func(*tree) error{
		"list":          func(t *tree) error { return errorOf(t.list(inFolder)) },
		"stat":          func(t *tree) error { return errorOf(t.stat(file)) },
		"remove":        func(t *tree) error { return t.remove(file) },
		"explain":       func(t *tree) error { return t.explain(nil) },
		"checkWritable": (*tree).checkWritable,
		"checkGroup":    (*tree).checkGroup,
		"open": func(t *tree) error {
			f, _, err := t.open(file)
			return errors.Join(err, f.Close())
		},
		"read": func(t *tree) error {
			f, err := os.Open(t.pathOf(file))
			return errors.Join(err, errorOf(watchedFile{f, t.health}.Read(make([]byte, 1))), f.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.upload("a", "content", 1)
				h := new(health)
				r.must(use(&tree{dir: r.options.Dir, disk: r.disk, health: h}))

				// The list is nil until its first call, and empty after the last.
				if h.calls == nil || len(h.calls) > 0 {
					r.Errorf("watched calls = %#v, want that one has begun and ended", h.calls)
				}
			})
		})
	}
}

func errorOf[T any](_ T, err error) error { return err }
