package screen

import (
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// writeYAML writes v as YAML. It converts the JSON of v, so that the fields have the same names and the same order in
// both formats. Readers of YAML 1.1 and 1.2 get the same values as from the JSON.
func writeYAML(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}

	in := json.NewDecoder(bytes.NewReader(b))
	in.UseNumber()
	doc, err := readNode(in)
	if err != nil {
		return err
	}

	if admin.Depth(b) > maxIndented {
		doc.Style = yaml.FlowStyle
	}

	enc := yaml.NewEncoder(w)
	enc.SetIndent(2)
	return enc.Encode(doc)
}

// readNode converts the next JSON value.
func readNode(in *json.Decoder) (*yaml.Node, error) {
	token, err := in.Token()
	if err != nil {
		return nil, err
	}

	n := &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}
	switch v := token.(type) {
	case bool:
		n.Value = strconv.FormatBool(v)
	case json.Number:
		n.Value = yamlNumber(string(v))
	case string:
		n.Tag = "!!str"
		n.Value = v
		if needsQuotes(v) {
			n.Style = yaml.DoubleQuotedStyle
		}
	case json.Delim:
		n.Kind = yaml.SequenceNode
		n.Value = ""
		if v == '{' {
			n.Kind = yaml.MappingNode
		}

		for in.More() {
			child, err := readNode(in)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = in.Token() // the closing bracket
	}
	return n, err
}

// yamlNumber converts a number of JSON. YAML 1.1 accepts an exponent only after a point, and with a sign.
func yamlNumber(text string) string {
	digits, exponent, ok := strings.Cut(strings.ToLower(text), "e")
	if !ok {
		return text
	}

	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if exponent[0] != '-' && exponent[0] != '+' {
		exponent = "+" + exponent
	}

	return digits + "e" + exponent
}

// nonStringScalar matches the unquoted scalars that YAML 1.1 or 1.2 does not read as strings. The encoder quotes only
// some of them.
var nonStringScalar = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?i:` + strings.Join([]string{
		`y|n|yes|no|on|off|true|false|null|~|=|<<|`,
		`[-+]?\.(inf|nan)`,
		`[-+]?0[box][0-9a-f_]+`,
		`[-+]?([0-9_]+(\.[0-9_]*)?|\.[0-9_]+)(e[-+]?[0-9]+)?`,
		`[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?`, // base 60, as in 12:30
		`[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}([t ].*)?`,
	}, "|") + `)$`)
})

// needsQuotes reports whether a string must be in double quotes. Only double quotes can escape line breaks and control
// characters, which YAML 1.1 and 1.2 read differently.
func needsQuotes(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) ||
		nonStringScalar().MatchString(text)
}
