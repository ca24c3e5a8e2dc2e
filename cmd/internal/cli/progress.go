package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
)

const (
	// progressEvery is the minimum interval between progress lines when the output is not a terminal.
	progressEvery = 10 * time.Second
	// barWidth is the number of characters between the brackets of a progress bar.
	barWidth = 20
)

// Terminal control sequences. The line must not wrap, because it could then not be erased.
const (
	eraseLine = "\r\x1b[K"
	wrapOff   = "\x1b[?7l"
	wrapOn    = "\x1b[?7h"
)

// Progress shows the state of long work on standard error. A terminal gets one line that is redrawn. Anything else gets
// a plain line every progressEvery.
type Progress struct {
	w          io.Writer
	isTerminal bool
	// shownAt is when the last line was written, or zero if there is none to erase.
	shownAt time.Time
}

func NewProgress(env Env) *Progress {
	return &Progress{w: env.Stderr, isTerminal: env.StderrIsTerminal && env.Environ.Get("TERM") != "dumb"}
}

// Show shows the state of work whose size is unknown.
func (p *Progress) Show(text string) {
	switch text = phrase.Printable(text, ""); {
	case p.isTerminal:
		fmt.Fprint(p.w, eraseLine+wrapOff+text+wrapOn)
	case time.Since(p.shownAt) >= progressEvery:
		fmt.Fprintln(p.w, text)
	default:
		return
	}
	p.shownAt = time.Now()
}

// ShowBar shows a progress bar for a completed fraction between 0 and 1.
func (p *Progress) ShowBar(fraction float64, text string) {
	text = fmt.Sprintf("%3d%%  %s", int(100*fraction), text)
	if p.isTerminal {
		n := int(barWidth * fraction)
		text = "[" + strings.Repeat("#", n) + strings.Repeat(".", barWidth-n) + "] " + text
	}
	p.Show(text)
}

// Note prints a text that stays, and that a terminal does not cut off at its width.
func (p *Progress) Note(text string) {
	p.Clear()
	fmt.Fprintln(p.w, phrase.Printable(text, ""))
}

// Clear erases the line on a terminal. Call it before any other output.
func (p *Progress) Clear() {
	if p.isTerminal && !p.shownAt.IsZero() {
		fmt.Fprint(p.w, eraseLine)
		p.shownAt = time.Time{}
	}
}
