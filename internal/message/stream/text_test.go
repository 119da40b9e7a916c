package stream

import (
	"encoding/json"
	"testing"
)

func FuzzUnquoteAgreesWithPackageJSON(f *testing.F) {
	for _, field := range []string{
		`""`, `"a\tb"`, `"ä\u2028<"`, "\"a\xffb\"", `"a\ud800b"`, `"\ud83d\ude00"`, `"\udc00\ud800"`, `"a" `,
		``, `"`, `"a`, `"a"b`, `"\x"`, "\"\n\"", `null`, `1`, `["a"]`,
	} {
		f.Add([]byte(field))
	}

	f.Fuzz(func(t *testing.T, field []byte) {
		var want string
		isString := len(field) > 0 && field[0] == '"' && json.Unmarshal(field, &want) == nil
		got, ok := Unquote(field)
		if ok != isString || (ok && got != want) {
			t.Errorf("Unquote(%q) = %q, %v, want %q, %v", field, got, ok, want, isString)
		}
		if again, ok := Unquote(Quote(nil, want)); !ok || again != want {
			t.Errorf("%q comes back as %q, %v", want, again, ok)
		}
	})
}
