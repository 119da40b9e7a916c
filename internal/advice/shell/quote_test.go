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

func TestWordsKeepTheirTextInAShell(t *testing.T) {
	const want = `m-1 'a b' 'it'\''s' '' '$x' 'é' $'a\012\047\377'`
	if got := Words("m-1", "a b", "it's", "", "$x", "é", "a\n'\xff"); got != want {
		t.Errorf("words = %s, want %s", got, want)
	}
}
