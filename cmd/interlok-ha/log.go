package main

import (
	"io"
	"os"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// The default time format of zerolog has no milliseconds.
func init() { zerolog.TimeFieldFormat = "2006-01-02T15:04:05.000Z07:00" }

// flushTime is how long the program waits, at most, for the last log lines to be written before it ends.
const flushTime = time.Second

// logger returns a log to standard error, in the format and level that the flags choose. If standard error is
// read too slowly, log lines are dropped, so that the instance never waits. After this call, error messages of
// the program are written through the same log.
func (a *app) logger() zerolog.Logger {
	direct := a.loggerTo(a.stderr)
	a.log = instance.NewLogWriter(a.stderr, func(lines uint64) {
		direct.Error().Uint64("lines", lines).Msg("Log lines were dropped here, because their reader was too slow")
	})
	return a.loggerTo(a.log)
}

func (a *app) loggerTo(out io.Writer) zerolog.Logger {
	level, _ := zerolog.ParseLevel(a.logLevel) // cannot fail, because checkFlags refuses unknown levels
	if a.logFormat == "json" {
		return zerolog.New(screen.ControlEscaper{Writer: out}).Level(level).With().Timestamp().Logger()
	}
	clock := screen.Clock
	if f, ok := a.stderr.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() { // a file may be read days later, so its lines need the date
			clock = "2006-01-02T" + clock
		}
	}
	w := zerolog.ConsoleWriter{Out: out, TimeFormat: clock, NoColor: !bool(screen.StyleOf(a.stderr, a.getenv)),
		FormatPrepare: func(line map[string]any) error { // escapes only the message, because ConsoleWriter escapes the other fields
			if text, ok := line[zerolog.MessageFieldName].(string); ok {
				line[zerolog.MessageFieldName] = escape.Text(text, "")
			}
			return nil
		}}
	return zerolog.New(w).Level(level).With().Timestamp().Logger()
}

// errors returns the writer for error messages of the program: the log if there is one, otherwise standard
// error.
func (a *app) errors() io.Writer {
	if a.log != nil {
		return a.log
	}
	return a.stderr
}
