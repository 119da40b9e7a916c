package record

import "testing"

// Receivers store these keys. The values were computed with another program, from the formula in PROTOCOL.md.
func TestKeysNeverChange(t *testing.T) {
	for stamp, want := range map[string]string{
		"":              "abcc61ed-73a1-8c1d-8880-7f4cc82f0800",
		"1795000000000": "d9d3ff6c-86f6-8d1e-86d1-ba92c885c95f",
	} {
		if got := Key("orders", "o-17", stamp, "ship", "2"); got != want {
			t.Errorf("with the stamp %q the key is %s, want %s", stamp, got, want)
		}
	}
}
