package config

import (
	"encoding/xml"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// element is an XML element with its attributes and child elements.
type element struct {
	name     string
	attrs    map[string]string
	children []*element
	tag      string // start tag as written in the file
	line     int    // line on which the start tag ends
}

// lineOf returns the line number at which name appears in the element's start tag.
func (e *element) lineOf(name string) string {
	after := e.tag[max(0, strings.LastIndex(e.tag, name)):]
	return strconv.Itoa(e.line - strings.Count(after, "\n"))
}

// parseXML returns the top-level elements of an XML text, or an error and its line number. It ignores
// namespaces and DTDs, so it never expands a declared entity or opens an external file.
func parseXML(b []byte) (roots []*element, line int, bad *Fault) {
	text, bad := decodeXML(b)
	if bad != nil {
		return nil, 1, bad
	}

	d := xml.NewDecoder(strings.NewReader(text))
	// decodeXML has already converted the text to UTF-8.
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }

	open := []*element{{}}
	for {
		token, err := d.Token()
		line, _ := d.InputPos()
		if errors.Is(err, io.EOF) {
			return open[0].children, line, nil
		}
		if err != nil {
			return nil, line, complain("correct the XML", "%v", err)
		}

		switch t := token.(type) {
		case xml.StartElement:
			tag := text[:d.InputOffset()]
			e := &element{
				name:  t.Name.Local,
				attrs: make(map[string]string),
				tag:   tag[strings.LastIndexByte(tag, '<'):],
				line:  line,
			}
			for _, a := range t.Attr {
				if a.Name.Space != "" || a.Name.Local == "xmlns" {
					continue
				}
				if _, twice := e.attrs[a.Name.Local]; twice {
					return nil, line, complain("keep one of the two", "<%s> has the attribute %s twice",
						e.name, a.Name.Local)
				}
				e.attrs[a.Name.Local] = a.Value
			}

			parent := open[len(open)-1]
			parent.children = append(parent.children, e)
			open = append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		}
	}
}

var declaredEncoding = regexp.MustCompile(`^\s*<\?xml\s[^>]*?\bencoding\s*=\s*["']([^"']*)["']`)

// decodeXML converts an XML text to UTF-8 with LF at the ends of lines. A byte order mark overrides the
// encoding that the text declares.
func decodeXML(b []byte) (string, *Fault) {
	// Without a declared encoding the text stays as it is, and the XML parser reports bytes that are not UTF-8.
	var decoder transform.Transformer = transform.Nop
	if m := declaredEncoding.FindSubmatch(b[:min(len(b), 1000)]); m != nil {
		// Java accepts these spellings too.
		name := strings.NewReplacer("_", "-", "latin-", "latin").Replace(strings.ToLower(string(m[1])))
		e, err := htmlindex.Get(name)
		if err != nil {
			return "", complain("save it as text in UTF-8", "the encoding %s is not known here", quote(name))
		}
		if e != unicode.UTF8 { // the decoder for UTF-8 would replace wrong bytes by U+FFFD
			decoder = e.NewDecoder()
		}
	}

	b, _, err := transform.Bytes(unicode.BOMOverride(decoder), b)
	if err != nil {
		return "", complain("save it as text in UTF-8", "%v", err)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(b)), nil
}
