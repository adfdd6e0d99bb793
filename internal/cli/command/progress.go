package command

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"golang.org/x/term"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/phrase"
)

const (
	progressDelay = time.Second // a faster command shows nothing
	progressEvery = 200 * time.Millisecond
)

// Progress says what the command is doing, such as "deleting /app: 1000 of 5000 nodes". Call it again whenever that
// changes; it is cheap, and safe for concurrent use.
//
// If standard error is a terminal and --quiet isn't given, the text appears there after a second, on one line that is
// redrawn. Messages appear above that line. The display ends without a trace when the command ends, prints data, reads
// standard input or calls EndProgress. The next call of Progress starts it again.
func (g *Globals) Progress(format string, args ...any) {
	if !g.Quiet {
		g.IO.progress.set(format, args...)
	}
}

// EndProgress removes the line of Progress. Only a command that uses neither Asks nor AsksForever has to call it.
func (g *Globals) EndProgress() { g.IO.progress.end() }

// ProgressReader returns a reader that reports to Progress how much of r was read. size is 0 if it is unknown.
func (g *Globals) ProgressReader(r io.Reader, doing string, size int64) io.Reader {
	g.Progress("%s", doing)
	of := ""
	if size > 0 {
		of = " of " + phrase.Mebibytes(size)
	}
	return &countingReader{r: r, report: func(n int64) { g.Progress("%s: %s%s", doing, phrase.Mebibytes(n), of) }}
}

type countingReader struct {
	r      io.Reader
	read   int64
	report func(int64)
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.read += int64(n)
	c.report(c.read)
	return n, err
}

// progressLine is the last line of a terminal. A nil one shows nothing. It uses only spaces and carriage returns, which
// every terminal supports. The cursor stays in the first column, so the echo of Ctrl-C is erased with the text.
type progressLine struct {
	w     io.Writer
	width func() int

	mu    sync.Mutex
	text  string
	began time.Time
	timer *time.Timer // nil if the display has ended
	drawn int         // columns that have to be erased
}

func newProgressLine(w io.Writer) *progressLine {
	if !IsTerminal(w) {
		return nil
	}
	return &progressLine{w: w, width: func() int {
		if width, _, err := term.GetSize(int(w.(*os.File).Fd())); err == nil && width > 0 {
			return width
		}
		return 80
	}}
}

func (p *progressLine) set(format string, args ...any) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.text = fmt.Sprintf(format, args...)
	if p.timer != nil {
		return
	}
	var t *time.Timer
	t = time.AfterFunc(progressDelay, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.timer == t {
			p.draw(fmt.Sprintf("%s (%s)", spec.HideTokens(p.text), time.Since(p.began).Truncate(time.Second)))
			t.Reset(progressEvery)
		}
	})
	p.timer, p.began = t, time.Now()
}

// draw replaces the line. It cuts the text, because a line that wraps can't be erased.
func (p *progressLine) draw(text string) {
	var line strings.Builder
	columns, room := 0, p.width()-1
	for _, r := range text {
		if !unicode.IsPrint(r) {
			r = '?'
		}
		w := 1
		if r >= '\u1100' { // from here on, characters can be wide
			w = 2
		}
		if columns+w > room {
			break
		}
		line.WriteRune(r)
		columns += w
	}
	if p.drawn > 0 || columns > 0 {
		fmt.Fprintf(p.w, "\r%s\r%s\r", strings.Repeat(" ", min(p.drawn, room)), line.String())
	}
	p.drawn = columns
}

func (p *progressLine) end() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
		p.draw("")
	}
}

// aboveProgress writes messages where the line of the progress is. That line is drawn again below them.
type aboveProgress struct {
	line *progressLine
	w    io.Writer
}

func (a aboveProgress) Write(b []byte) (int, error) {
	if a.line != nil {
		a.line.mu.Lock()
		defer a.line.mu.Unlock()
		a.line.draw("")
	}
	return a.w.Write(b)
}

// afterProgress ends the display before it writes data. Even a pipe may lead to the terminal, as with a pager.
type afterProgress struct {
	line *progressLine
	w    io.Writer
}

func (a afterProgress) Write(b []byte) (int, error) {
	a.line.end()
	return a.w.Write(b)
}
