package adminserver

import "testing"

func TestSpellHalves(t *testing.T) {
	cases := []struct{ content, want string }{
		{``, ``},
		{`"\ud83d\ude00"`, `"\ud83d\ude00"`},
		{`"\ud83d"`, "\"\uFFFDd83d\""},
		{`{"\uDE00":1}`, "{\"\uFFFDde00\":1}"},
		{`"\ud83d\ud83d\ude00"`, "\"\uFFFDd83d" + `\ud83d\ude00"`},
		{`"\\ud83d\n\ud83e"`, `"\\ud83d\n` + "\uFFFDd83e\""},
	}

	for _, c := range cases {
		if got := string(spellHalves([]byte(c.content))); got != c.want {
			t.Errorf("spellHalves(%s) = %s, want %s", c.content, got, c.want)
		}
	}
}
