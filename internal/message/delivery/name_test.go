package delivery

import "testing"

func TestNameOf(t *testing.T) {
	const hash = "0123456789abcdef01234567"
	for key, want := range map[string]string{
		RequestID("ann", "a@b/c"):          "a@b%2Fc",
		"day 1.csv@" + hash:                "day 1.csv",
		"day.csv@" + hash + " (mail@home)": "day.csv",
		"day.csv@" + hash + "\x1fmessage":  "day.csv",
		"a@" + hash + "@" + hash:           "a@" + hash,
		"day.csv@" + hash + "/3":           "",
		"ann@example.org":                  "",
		"ann@beef":                         "",
		"@" + hash:                         "",
	} {
		if got, ok := NameOf(key); got != want || ok != (want != "") {
			t.Errorf("NameOf(%q) = %q, %v, want %q", key, got, ok, want)
		}
	}
}
