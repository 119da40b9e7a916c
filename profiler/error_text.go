package profiler

import (
	"fmt"
	"strings"
)

// maxText is the largest length of an error's text, in bytes.
const maxText = 8 << 10

// textOf returns the text of err, or its type if the Error method panics or returns nothing.
func textOf(err error) (text string) {
	defer func() {
		if r := recover(); r != nil {
			text = fmt.Sprintf("error of type %T, whose Error panics", err)
		}
	}()

	text = cut(err.Error())
	if text == "" {
		text = fmt.Sprintf("error of type %T without a text", err)
	}
	return text
}

// cut shortens a text to at most maxText bytes, without splitting a character.
func cut(text string) string {
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "")
	}
	return text
}
