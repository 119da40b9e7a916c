package link

import (
	"slices"
	"strings"
	"testing"
)

func TestOptions(t *testing.T) {
	for tail, want := range map[string]struct {
		encryption Encryption
		ignored    []string
	}{
		"/db":                       {Unset, nil},
		"/db?tls":                   {Verified, nil},
		"?tls":                      {Verified, nil},
		"?passfile=/etc/pass":       {Unset, nil},
		"/db?sslMode=VERIFY_CA":     {Verified, nil},
		"/db?useSSL=false":          {Off, nil},
		"/db?tls=skip-verify":       {Unverified, nil},
		"/db?charset=utf8mb4":       {Unset, []string{"charset"}},
		"/db?tls=true&autoRetry=on": {Verified, []string{"autoRetry"}}, // as in earlier releases
	} {
		a, err := Parse("mysql://app@one"+tail, "1")
		if err != nil || a.Encryption != want.encryption || !slices.Equal(a.Ignored, want.ignored) ||
			!slices.Equal(a.Servers, []string{"one:1"}) {
			t.Errorf("%s: %+v, %v", tail, a, err)
		}
	}
}

// TestRefusedOptions: an error names the option, and never shows what may be a password.
func TestRefusedOptions(t *testing.T) {
	for rest, want := range map[string]string{
		"one/db?password=secret":   `"password"`,
		"one/db?tls=secret":        `"tls"`,
		"one/db?tls=false&ca=file": "contradicts",
		"one/db?tls;secret":        "malformed",
		"app:12?secret@one/db":     "not a valid URL",
		"app:a#secret@one/db":      "# as %23",
		"app:a%secret@one/db":      "% as %25",
	} {
		_, err := Parse("mysql://"+rest, "1")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", rest, err)
		}
	}
}
