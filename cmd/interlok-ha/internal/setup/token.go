package setup

import (
	"bufio"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// A token is tokenPrefix and, in base64 for URLs, the CRC-32 of a Plan's JSON followed by that JSON.
const (
	tokenPrefix = "ilha1-"
	maxInput    = 1 << 20
	maxLines    = 500 // maxLines limits the lines of one token.
)

var (
	tokenPattern = regexp.MustCompile(`\bilha(\d+)-([\w-]{20,})`)
	// restPattern matches a further line of a token that an editor, a mail or a terminal has wrapped.
	restPattern = regexp.MustCompile(`^[\s>]*([\w-]+)`)
)

// Token returns the plan as one word. It is a secret.
func (p Plan) Token() string {
	body, _ := json.Marshal(p) // cannot fail for strings
	b := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(body))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(b, body...))
}

// ReadToken reads the first join token in r, and returns its plan. Other text may surround the token, and the token may
// be wrapped over several lines, so the whole output of init will do. prompt is nil unless a person types. It is then
// called before each line, and an empty line ends the input. The errors do not quote the input, which is secret.
func ReadToken(r io.Reader, prompt func(text string), target shell.Target) (Plan, error) {
	hint := target.Sprintf("copy the whole token; %s, without flags, prints it again where init ran",
		shell.Interlok("init"))

	r = io.LimitReader(r, maxInput)
	if prompt == nil { // PowerShell writes files in UTF-16.
		r = transform.NewReader(r, unicode.BOMOverride(transform.Nop))
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxInput)
	next := func(question string) (string, bool) {
		if prompt != nil {
			prompt(question)
		}
		more := lines.Scan()
		line := lines.Text()
		return line, more && (prompt == nil || strings.TrimSpace(line) != "")
	}

	var found []string
	for question := "Token of init (hidden): "; found == nil; question = "Paste the token, or press Enter: " {
		line, more := next(question)
		if !more {
			return Plan{}, refuse(hint, "standard input has no token, which is a word that begins with %s", tokenPrefix)
		}
		found = tokenPattern.FindStringSubmatch(line)
	}
	if found[1] != "1" {
		return Plan{}, refuse("install the release that the first machine has", "the token comes from a later release")
	}

	text := found[2]
	question := "The token is not complete yet. Paste the rest, or press Enter.\n"
	for range maxLines {
		if p, whole := decodeToken(text); whole {
			return p, nil
		}

		line, _ := next(question)
		rest := restPattern.FindStringSubmatch(line)
		if rest == nil {
			break
		}
		text += rest[1]
		question = ""
	}
	return Plan{}, refuse(hint, "the token is incomplete or damaged")
}

// decodeToken parses a token without its prefix. It reports false if the token is cut short or damaged.
func decodeToken(text string) (p Plan, whole bool) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[4:]) || json.Unmarshal(b[4:], &p) != nil {
		return Plan{}, false
	}
	return p, p.Key != "" && p.Settings != nil
}
