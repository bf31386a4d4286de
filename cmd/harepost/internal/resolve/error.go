package resolve

import (
	"fmt"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/weburl"
)

// maxCandidates is how many matches an error lists.
const maxCandidates = 20

// An Error reports a value that names no single object.
type Error struct {
	// AccountFlag ends the commands that the error suggests.
	AccountFlag string

	kind        *kind
	text        string
	application string // as typed; empty if the kind is not in one
	found       listing
	got404      bool // the server was asked for text itself
}

func (e *Error) Error() string {
	k, text := e.kind, fmt.Sprintf("%q", mask(e.text))
	if matches := e.found.named(e.text); len(matches) > 0 {
		return e.candidatesText(text, matches)
	}
	if k.mayBeSecret {
		text = "that you gave"
	}
	noun := k.noun
	if e.application != "" {
		noun += " of " + e.application
	}
	miss := fmt.Sprintf("no %s has the %s %s", noun, k.names, text)
	if e.got404 {
		miss = "404 not found: " + miss
	}
	if e.found.isPartial {
		miss += ", among those that were searched"
	}
	if other := kindOfID(e.text); other != nil && other.noun != k.noun && !k.mayBeSecret {
		return fmt.Sprintf("%s: it is the id of %s; run: harepost %s %s%s", miss, other.withArticle(), other.show, terminal.Word(e.text), e.accountFlagFor(other))
	}
	var names []string
	for _, o := range e.found.objects {
		for _, name := range o.names {
			names = append(names, mask(name))
		}
	}
	switch near := nearest.Names(mask(e.text), names); {
	case len(near) > 0:
		return miss + nearest.Question(near)
	case k.listCommand != "":
		return fmt.Sprintf("%s; run: harepost %s%s", miss, k.listCommand, e.accountFlagFor(k))
	}
	return fmt.Sprintf("%s; to search for it, run: harepost find %s%s", miss, terminal.Word(mask(e.text)), e.accountFlagFor(k))
}

func (e *Error) candidatesText(text string, matches []object) string {
	var b strings.Builder
	if len(matches) > 1 {
		fmt.Fprintf(&b, "more than one %s matches %s; give its id:", e.kind.noun, text)
	} else {
		fmt.Fprintf(&b, "this %s may not be the only one that matches %s; give its id:", e.kind.noun, text)
	}
	for _, o := range matches[:min(len(matches), maxCandidates)] {
		b.WriteString("\n  " + terminal.Printable(strings.TrimSpace(o.id+"  "+o.detail)))
	}
	if len(matches) > maxCandidates {
		b.WriteString("\n  and more")
	}
	return b.String()
}

func (e *Error) accountFlagFor(k *kind) string {
	if k.tag == tagAccount {
		return ""
	}
	return e.AccountFlag
}

// mask hides the credentials of a URL, and leaves other names as they are.
func mask(name string) string {
	if strings.Contains(name, "://") {
		return weburl.Mask(name)
	}
	return name
}
