package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
)

// progressReader is a reader that shows on a terminal how much has been read, and ends when its subcommand is
// interrupted.
type progressReader struct {
	in          io.Reader
	interrupted func() error
	terminal    io.Writer // where the progress is shown; nil if there is no terminal
	read, total int64     // nothing is shown while total is 0
	shown       time.Time
}

func (a *app) progressOf(ctx context.Context, in io.Reader) *progressReader {
	p := &progressReader{in: in, interrupted: ctx.Err}
	if screen.IsTerminal(a.stderr) {
		p.terminal = a.stderr
	}
	return p
}

const clearLine = "\r\x1b[K"

func (p *progressReader) Read(b []byte) (int, error) {
	if err := p.interrupted(); err != nil {
		return 0, err
	}

	n, err := p.in.Read(b)
	p.read += int64(n)

	if p.terminal != nil && p.total > 0 && time.Since(p.shown) >= 100*time.Millisecond {
		p.shown = time.Now()
		fmt.Fprintf(p.terminal, "%s%d%% of %s", clearLine, min(100, 100*p.read/p.total), screen.SizeText(p.total))
	}
	return n, err
}

func (p *progressReader) clear() {
	if !p.shown.IsZero() {
		fmt.Fprint(p.terminal, clearLine)
	}
}
