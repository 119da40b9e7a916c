package admin

import (
	"cmp"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
)

// Cursor is the place of a message in a list. Unlike a number of rows, it stays right while newer messages arrive.
type Cursor struct {
	// Rank is the time of the last change in milliseconds since 1970. An exact match adds a bonus to that. In a
	// list of the slowest messages it is the duration in microseconds.
	Rank int64
	Key  string
}

// Compare returns a negative number if c comes before other in a list, and a positive one if it comes after.
func (c Cursor) Compare(other Cursor) int {
	if c.Rank != other.Rank {
		return cmp.Compare(other.Rank, c.Rank)
	}
	return strings.Compare(c.Key, other.Key)
}

// String returns the form that the API sends. The key is encoded, because it need not be UTF-8.
func (c Cursor) String() string {
	return strconv.FormatInt(c.Rank, 10) + "." + base64.RawURLEncoding.EncodeToString([]byte(c.Key))
}

// Set reads the result of String.
func (c *Cursor) Set(text string) error {
	number, encoded, _ := strings.Cut(text, ".")
	rank, rankErr := strconv.ParseInt(number, 10, 64)
	key, keyErr := base64.RawURLEncoding.DecodeString(encoded)
	if rankErr != nil || keyErr != nil || len(key) == 0 {
		return errors.New("expected the field next of the previous page")
	}

	*c = Cursor{Rank: rank, Key: string(key)}
	return nil
}
