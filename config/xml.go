package config

import (
	"encoding/xml"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
)

// element is an XML element with its attributes and child elements.
type element struct {
	name     string
	attrs    map[string]string
	children []*element
	line     int      // the line on which the start tag begins
	tag      []string // the lines of the file that the start tag covers
}

// lineOf returns the line number at which name appears in the element's start tag.
func (e *element) lineOf(name string) string {
	for i := len(e.tag) - 1; i > 0; i-- {
		if strings.Contains(e.tag[i], name) {
			return strconv.Itoa(e.line + i)
		}
	}
	return strconv.Itoa(e.line)
}

// parseXML returns the top-level elements of an XML text, or an error and its line number. It ignores
// namespaces and DTDs, so it never expands a declared entity or opens an external file.
func parseXML(b []byte) (roots []*element, line int, bad *Fault) {
	if slices.Contains(b, 0) {
		return nil, 1, complain(saveAsUTF8, "%v", errNotText)
	}

	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(b))
	lines := strings.Split(text, "\n")
	d := xml.NewDecoder(strings.NewReader(text))
	d.CharsetReader = func(encoding string, r io.Reader) (io.Reader, error) {
		if !strings.HasPrefix(strings.TrimSpace(text), "<?xml") {
			return r, nil // After the byte order mark of UTF-8, a declared encoding does not count.
		}
		return readerFor(encoding, r)
	}

	open := []*element{{}}
	for {
		firstLine, _ := d.InputPos()
		token, err := d.Token()
		line, _ := d.InputPos()
		if errors.Is(err, io.EOF) {
			return open[0].children, line, nil
		}
		if err != nil {
			return nil, line, complain(remedyForXML(err), "%v", err)
		}

		switch t := token.(type) {
		case xml.StartElement:
			e := &element{
				name:  t.Name.Local,
				attrs: make(map[string]string),
				line:  firstLine,
				tag:   lines[min(firstLine-1, len(lines)):min(line, len(lines))],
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

var errEncoding = errors.New("the file cannot be read in this encoding")

// readerFor converts a text from the encoding that its XML declaration names to UTF-8.
func readerFor(encoding string, r io.Reader) (io.Reader, error) {
	e, err := htmlindex.Get(encoding)
	if err != nil {
		return nil, errEncoding
	}

	switch name, _ := htmlindex.Name(e); name {
	case "utf-8": // The parser reports wrong bytes, whereas a decoder would replace them.
		return r, nil
	case "utf-16le", "utf-16be": // The declaration is wrong, because it was readable as ASCII.
		return nil, errEncoding
	}
	return e.NewDecoder().Reader(r), nil
}

// remedyForXML returns the remedy for an error of the XML parser.
func remedyForXML(err error) string {
	if errors.Is(err, errEncoding) || strings.HasSuffix(err.Error(), "invalid UTF-8") {
		return saveAsUTF8 + `, and declare encoding="UTF-8" or none`
	}
	return "correct the XML"
}
