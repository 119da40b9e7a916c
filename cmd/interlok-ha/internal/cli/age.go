package cli

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// AgeFlag adds a flag for a duration that may begin with days of 24 hours, as in 7d or 1d12h.
func AgeFlag(cmd *cobra.Command, age *time.Duration, name, help string) {
	cmd.Flags().Var((*ageValue)(age), name, help)
}

type ageValue time.Duration

func (v *ageValue) Type() string   { return "duration" }
func (v *ageValue) String() string { return strconv.FormatInt(int64(*v), 10) } // the help omits the default "0"

func (v *ageValue) Set(text string) error {
	age, err := ParseAge(text)
	*v = ageValue(age)
	return err
}

var errAge = errors.New("write a time of at most 290 years, such as 90s, 5m, 7d or 1d12h")

// ParseAge is like [time.ParseDuration], but also accepts a number of days at the beginning.
func ParseAge(text string) (time.Duration, error) {
	days, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		days = "0"
		rest = text
	} else if strings.Trim(days, "0123456789.") != "" || strings.ContainsAny(rest, "+-") {
		return 0, errAge
	} else if rest == "" {
		rest = "0"
	}

	asHours, errDays := time.ParseDuration(days + "h")
	age, errRest := time.ParseDuration(rest)
	if errDays != nil || errRest != nil || asHours > (math.MaxInt64-max(0, age))/24 {
		return 0, errAge
	}
	return 24*asHours + age, nil
}
