package setup

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestToken(t *testing.T) {
	p := Plan{Key: "k", Settings: map[string]string{"a": "ü\n"}, Command: []string{"x", ""}}
	token := p.Token()
	for _, input := range []string{token, " " + token + "\r\n", "{\n  \"token\": \"" + token + "\",\n"} {
		got, err := ReadToken(strings.NewReader(input), nil, shell.Target{})
		if err != nil || !reflect.DeepEqual(got, p) {
			t.Errorf("ReadToken(%q) = %+v, %v, want %+v", input, got, err, p)
		}
	}
	typed := func(string) {}
	for n := range len(token) {
		_, err := ReadToken(strings.NewReader(token[:n]+"\n\n"+token[n:]), typed, shell.Target{})
		if err == nil && n > 0 {
			t.Errorf("a token that is cut after %d characters is accepted", n)
		}
	}
	wrapped := "The token:\r\n  '" + token[:40] + "\r\n>  " + token[40:61] + " \r\n" + token[61:] + "'\r\nnext\r\n"
	inUTF16 := "\xff\xfe" + strings.Join(strings.Split(wrapped, ""), "\x00") + "\x00"
	for _, tt := range []struct {
		input  string
		prompt func(string)
	}{{wrapped, nil}, {wrapped, typed}, {inUTF16, nil}} {
		got, err := ReadToken(strings.NewReader(tt.input), tt.prompt, shell.Target{})
		if err != nil || !reflect.DeepEqual(got, p) {
			t.Errorf("ReadToken(%q) = %+v, %v, want %+v", tt.input, got, err, p)
		}
	}
}

// Tokens are kept in vaults and playbooks, so later releases have to read this one.
func TestTokenOfTheFirstRelease(t *testing.T) {
	const token = "ilha1-ghEQ2nsia2V5IjoiayIsInNldHRpbmdzIjp7ImEiOiJiIn0sImNvbW1hbmQiOlsiYyJdfQ"
	p, err := ReadToken(strings.NewReader(token), nil, shell.Target{})
	want := Plan{Key: "k", Settings: map[string]string{"a": "b"}, Command: []string{"c"}}
	if err != nil || !reflect.DeepEqual(p, want) {
		t.Errorf("ReadToken() = %+v, %v, want %+v", p, err, want)
	}
}

func FuzzReadToken(f *testing.F) {
	f.Add(Plan{Key: "k", Settings: map[string]string{}}.Token())
	f.Fuzz(func(t *testing.T, input string) {
		if p, err := ReadToken(strings.NewReader(input), nil, shell.Target{}); err == nil && p.Key == "" {
			t.Errorf("%q gives no key", input)
		}
	})
}

func TestQuorum(t *testing.T) {
	for _, tt := range []struct{ machines, alone, withDatabase int }{ // 0: refused
		{1, 0, 0}, {2, 0, 2}, {3, 2, 0}, {4, 0, 3}, {5, 3, 0},
	} {
		alone, _ := quorumOf(tt.machines, false)
		withDatabase, _ := quorumOf(tt.machines, true)
		if alone != tt.alone || withDatabase != tt.withDatabase {
			t.Errorf("%d machines: %d, and with a database %d", tt.machines, alone, withDatabase)
		}
	}
}

func TestSampleIsThePackages(t *testing.T) {
	if b, err := os.ReadFile("../../../../packaging/bootstrap.properties"); string(b) != sampleSettings {
		t.Errorf("init would not replace %q (%v)", b, err)
	}
}
