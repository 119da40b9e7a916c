package screen

import (
	"encoding/json"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func yamlOf(t *testing.T, v any) string {
	var out strings.Builder
	if err := writeYAML(&out, v); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSuffix(out.String(), "\n")
}

func TestYAMLQuotesWhatEitherVersionWouldConvert(t *testing.T) {
	for text := range strings.FieldsSeq(`no On y N ~ = << Null 12:30 -1:2:3.5 1e3 007 089 0o7 0b1 0x_F 1_000 .5 1. .NaN
		2026-1-2 2026-12-24T22:00:00Z 99999999999999999999999999999999 0xFFFFFFFFFFFFFFFFFF`) {
		if got := yamlOf(t, map[string]string{text: text}); got != `"`+text+`": "`+text+`"` {
			t.Errorf("got %s", got)
		}
	}
	for text := range strings.FieldsSeq("o-17 none 0.4.0 127.0.0.1:2710 e1 注文") {
		if got := yamlOf(t, text); got != text {
			t.Errorf("got %s", got)
		}
	}
	for number, want := range map[string]string{"1E5": "1.0e+5", "1.5e-07": "1.5e-07", "-12": "-12"} {
		if got := yamlOf(t, json.Number(number)); got != want {
			t.Errorf("%s became %s", number, got)
		}
	}
}

func FuzzYAMLKeepsTexts(f *testing.F) {
	for _, text := range []string{"", " a", "\n\ta\n", "a: b #c", "\u0085\u2028\ufeff\x7f\x1b", "😀", "- ", "---",
		"*a"} {
		f.Add(text)
	}
	f.Add(strings.Repeat("long key ", 200))
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?")
		var got map[string]any
		written := yamlOf(t, map[string]string{text: text})
		if err := yaml.Unmarshal([]byte(written), &got); err != nil || got[text] != text {
			t.Errorf("%q became %s: %v", text, written, err)
		}
	})
}
