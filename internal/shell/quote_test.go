package shell

import "testing"

func TestWordsCanBeCopiedFromATerminal(t *testing.T) {
	const want = `$'a\012b'`
	if got := Quote("a\nb"); got != want {
		t.Errorf("quoted word = %s, want %s", got, want)
	}
	if got := DoubleQuoted("a\nb"); got != want {
		t.Errorf("operand = %s, want %s", got, want)
	}
}
