package link

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// Encryption says whether a connection uses TLS.
type Encryption int

// These are the values of the option tls.
const (
	Unset      Encryption = iota // the URL does not say, so the driver decides
	Off                          // no TLS
	Preferred                    // TLS if the server offers it, without verification
	Unverified                   // TLS without verification
	Verified                     // TLS, and the server's certificate is verified
)

// tlsOptions are the names that database clients have for the option tls, in the form that normalize returns.
var tlsOptions = []string{"tls", "ssl", "sslmode", "usessl", "requiressl"}

// tlsValues are the values that database clients have for the option tls, in the form that normalize returns.
var tlsValues = map[Encryption][]string{
	Off:        {"false", "0", "no", "off", "disable", "disabled"},
	Preferred:  {"preferred", "prefer"},
	Unverified: {"skipverify"},
	Verified:   {"", "true", "1", "yes", "on", "require", "required", "verifyca", "verifyfull", "verifyidentity"},
}

// serviceOptions are options that people bring along from their service's URL, and that mean nothing to a witness. It
// stores bytes, and has its own time limits.
var serviceOptions = []string{
	"charset", "characterencoding", "collation", "useunicode", "parsetime", "loc", "servertimezone",
	"timeout", "connecttimeout", "readtimeout", "writetimeout", "interpolateparams", "multistatements",
}

func normalize(word string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(word))
}

// setOptions reads the query of the URL. Its errors name options but no values, because a value may be a password.
func (a *Access) setOptions(query string) (err error) {
	if a.files, err = url.ParseQuery(query); err != nil {
		return errors.New("the options of the URL are malformed; write ?NAME=VALUE&NAME=VALUE, and % as %25")
	}
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(a.files)) {
		switch {
		case name == "passfile" || name == "cert" || name == "key":
		case name == "ca":
			err = a.setEncryption(name, "true")
		case slices.Contains(tlsOptions, normalize(name)):
			err = a.setEncryption(name, a.files[name]...)
		case slices.Contains(serviceOptions, normalize(name)):
			a.Ignored = append(a.Ignored, name)
		default:
			unknown = append(unknown, name)
		}
		if err != nil {
			return err
		}
	}
	// A client's certificate switches verification on, unless the URL says skip-verify. The certificate that MySQL
	// makes for itself has no host name, and cannot be verified.
	identifies := a.files.Has("cert") || a.files.Has("key")
	if identifies && a.Encryption != Unverified {
		if err := a.setEncryption("cert", "true"); err != nil {
			return err
		}
	}
	// Earlier releases ignored unknown options beside those that switch TLS on, so such a URL has to go on working.
	if len(unknown) > 0 && a.Encryption != Verified && !identifies {
		return fmt.Errorf("the URL has the unknown option %q; the options are tls, ca, cert, key and passfile",
			unknown[0])
	}
	a.Ignored = append(a.Ignored, unknown...)
	return nil
}

// setEncryption applies the values of one option about TLS.
func (a *Access) setEncryption(name string, values ...string) error {
	for _, value := range values {
		wanted := Unset
		for e, words := range tlsValues {
			if slices.Contains(words, normalize(value)) {
				wanted = e
			}
		}
		switch {
		case wanted == Unset:
			return fmt.Errorf("the option %q of the URL has an unknown value; write tls=true, tls=false or "+
				"tls=skip-verify", name)
		case a.Encryption != Unset && (wanted == Off) != (a.Encryption == Off):
			return fmt.Errorf("the option %q of the URL contradicts another one about TLS; remove one of them", name)
		}
		a.Encryption = max(a.Encryption, wanted)
	}
	return nil
}
