package batchsend

import (
	"fmt"
	"io"

	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// Repeated notices are printed maxNoticeRepeats times and then summarized, because a thousand sends
// often fail for one reason. At most maxNotices distinct texts are tracked; others are always
// printed.
const (
	maxNoticeRepeats = 3
	maxNotices       = 1000
)

// A notice is a warning or error that applies to one or more sends.
type notice struct {
	text        string
	sends       int
	first, last batchfile.Position // range of the sends for which it was suppressed
}

// notices tracks distinct notices in order of appearance.
type notices struct {
	all    []*notice
	byText map[string]*notice
}

// print prints a notice unless it was printed often enough, and reports whether it did.
func (n *notices) print(w io.Writer, at batchfile.Position, text string) bool {
	known := n.byText[text]
	if known == nil && len(n.all) < maxNotices {
		if n.byText == nil {
			n.byText = make(map[string]*notice)
		}
		known = &notice{text: text}
		n.byText[text] = known
		n.all = append(n.all, known)
	}
	if known != nil {
		known.sends++
		if known.sends > maxNoticeRepeats {
			if known.sends == maxNoticeRepeats+1 {
				known.first = at
			}
			known.last = at
			return false
		}
	}
	fmt.Fprintf(w, "%s: %s\n", at, terminal.Printable(text))
	return true
}

// summarize prints a summary of the suppressed notices.
func (n *notices) summarize(w io.Writer) {
	for _, known := range n.all {
		switch more := known.sends - maxNoticeRepeats; {
		case more == 1:
			fmt.Fprintf(w, "%s: %s\n", known.first, terminal.Printable(known.text))
		case more > 1:
			last, _ := known.last.Number()
			fmt.Fprintf(w, "%s more from %s to %d: %s\n", phrase.Count(int64(more)), known.first, last, terminal.Printable(known.text))
		}
	}
}
