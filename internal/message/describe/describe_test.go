package describe

import (
	"testing"
	"time"
)

func TestTextsNeverChange(t *testing.T) {
	type row struct {
		Price, Count int
		article      string
		client       *int
	}

	for want, item := range map[string]any{
		``:                        nil,
		`"a\n"`:                   "a\n",
		`{0x1,,0xff}`:             []byte{1, 0, 255},
		`{"b","a"}`:               []string{"b", "a"},
		`{"a":,"b":"2"}`:          map[string]string{"b": "2", "a": ""},
		`{Price:7,article:"cup"}`: &row{Price: 7, article: "cup", client: new(1)},
		`"1970-01-01T00:00:01Z"`:  time.Unix(1, 0).UTC(),
	} {
		if got := Value(item); got != want {
			t.Errorf("the text of %#v is %s, want %s", item, got, want)
		}
	}
}
