package setup

import (
	"bufio"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"regexp"
)

// A token is tokenPrefix and, in base64 for URLs, the CRC-32 of a Plan's JSON followed by that JSON.
const (
	tokenPrefix = "ilha1-"
	maxInput    = 1 << 20
)

var tokenPattern = regexp.MustCompile(`\bilha(\d+)-([\w-]{20,})`)

// Token returns the plan as one word. It is a secret.
func (p Plan) Token() string {
	body, _ := json.Marshal(p) // cannot fail for strings
	b := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(body))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(b, body...))
}

// ReadToken reads up to the first token, so the whole output of init will do. If a person types, it reads one
// line. Its errors do not repeat the input.
func ReadToken(r io.Reader, typed bool) (p Plan, _ error) {
	const hint = "copy the whole token, in one line; the same init command prints it again"
	lines := bufio.NewScanner(io.LimitReader(r, maxInput))
	lines.Buffer(nil, maxInput)
	for lines.Scan() {
		m := tokenPattern.FindSubmatch(lines.Bytes())
		if m == nil && typed {
			break
		}
		if m == nil {
			continue
		}
		if string(m[1]) != "1" {
			return p, refuse("install the release that the first machine has", "the token comes from a later release")
		}
		b, err := base64.RawURLEncoding.DecodeString(string(m[2]))
		whole := err == nil && binary.BigEndian.Uint32(b) == crc32.ChecksumIEEE(b[4:])
		if !whole || json.Unmarshal(b[4:], &p) != nil || p.Key == "" || p.Settings == nil {
			return Plan{}, refuse(hint, "the token is incomplete or damaged")
		}
		return p, nil
	}
	return p, refuse(hint, "standard input has no token, which is a word that begins with %s", tokenPrefix)
}
