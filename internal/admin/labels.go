package admin

import (
	"errors"
	"strings"
)

// SplitLabel returns the name and the value of a label that is written as NAME=VALUE.
func SplitLabel(text string) (name, value string, err error) {
	name, value, hasValue := strings.Cut(text, "=")
	if name == "" || !hasValue {
		return "", "", errors.New("a label is written as NAME=VALUE, such as order=42")
	}
	return name, value, nil
}
