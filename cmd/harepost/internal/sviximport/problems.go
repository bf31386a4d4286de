package sviximport

import (
	"fmt"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/weburl"
)

// A Problem is something that the user must look at before switching servers.
type Problem struct {
	Subject
	Kind   string `json:"kind"`
	Detail string `json:"detail"`
	Action string `json:"action"`
}

// PrintProblems lists problems below their subjects.
func PrintProblems(sh *terminal.Shell, problems []Problem) {
	p := terminal.PainterFor(sh.Out)
	for i, problem := range problems {
		if i == 0 || problem.Subject != problems[i-1].Subject {
			fmt.Fprintln(sh.Out, p.Bold(problem.Title()))
		}
		fmt.Fprintf(sh.Out, "  %s\n    %s\n", p.Yellow(problem.Detail), terminal.Printable(problem.Action))
	}
	if len(problems) > 0 {
		fmt.Fprintln(sh.Out)
	}
}

// The kinds of problems. Scripts read them in --json.
const (
	hiddenHeader    = "hidden_header"
	hiddenKey       = "hidden_key"
	transformation  = "transformation"
	oauth           = "oauth"
	mutualTLS       = "mtls"
	serverCA        = "server_ca"
	payloadFilter   = "filter"
	order           = "order"
	signatureSecret = "signature_secret"
	signatureFormat = "signature_format"
	destination     = "destination"
	integration     = "integration"
	connector       = "connector"
	stream          = "stream"
	operational     = "operational_endpoint"
	inbox           = "inbox"
	consumers       = "consumers"
	unchecked       = "unchecked"
	disabled        = "disabled"
	unreachable     = "unreachable"
	notReplaced     = "not_replaced"
	notInSource     = "not_in_source"
	refused         = "refused"
	unreadable      = "unreadable"

	// Only a move has these.
	oldSecret       = "old_secret"
	differs         = "differs"
	sourceBehind    = "source_behind"
	refusedAtSource = "refused_at_source"
	notDrained      = "not_drained"
)

// A Subject names an event type, an application, or an endpoint of an application. The zero value
// stands for the organization.
type Subject struct {
	EventType string `json:"event_type,omitempty"`
	App       string `json:"app_id,omitempty"`
	Endpoint  string `json:"endpoint_id,omitempty"`
	Host      string `json:"host,omitempty"` // of the endpoint; the rest of its URL may be secret
}

func endpointSubject(app string, e svixapi.Endpoint) Subject {
	s := Subject{App: app, Endpoint: e.ID}
	if u, err := weburl.Parse(e.URL); err == nil && !e.Polling {
		s.Host = u.Host
	}
	return s
}

// Title returns the subject's name for a heading.
func (s Subject) Title() string {
	switch {
	case s.Endpoint != "" && s.Host == "":
		return s.App + " " + s.Endpoint
	case s.Endpoint != "":
		return fmt.Sprintf("%s %s (%s)", s.App, s.Endpoint, s.Host)
	case s.App != "":
		return s.App
	case s.EventType != "":
		return "event type " + s.EventType
	}
	return "the organization"
}

// command returns a command line for the endpoint, in backquotes.
func (s Subject) command(verb, flags string) string {
	return "`" + strings.TrimSpace(fmt.Sprintf("harepost endpoints %s %s %s %s", verb, s.App, s.Endpoint, flags)) + "`"
}

// fail counts and reports an object that was not copied. kind is refused or unreadable.
func (im *importer) fail(s Subject, kind string, err error) {
	detail, action := "not copied: ", "fix the cause and run the import again"
	if kind == unreadable {
		detail, action = "not copied, the source responds with ", "unless it was just deleted, "+action
	}
	im.report(s, kind, detail+err.Error(), action)
	im.count(s, Counts{Failed: 1})
}

// reportUnchecked reports a gap in the import's own checks, once.
func (im *importer) reportUnchecked(detail, action string) {
	if _, again := im.unchecked.LoadOrStore(detail, true); !again {
		im.report(Subject{}, unchecked, detail, action)
	}
}

// reportResult lists what the copy of e lacks after a write.
func (im *importer) reportResult(s Subject, e *endpoint) {
	if e.isComplete() {
		im.reportParts(s, e.lacking)
	} else {
		im.reportIncomplete(s, e)
	}
}

// reportIncomplete lists the steps that make the disabled copy of e work.
func (im *importer) reportIncomplete(s Subject, e *endpoint) {
	im.reportHeaders(s, e)
	if e.hasHiddenKey() {
		detail := "the source hides the Ed25519 private key, so the copy has a new key"
		if given := im.Secrets[e.ID].Secret; given != "" && fanout.PublicSecret(given) != e.Secret {
			detail += "; the key in --secrets does not belong to " + e.Secret
		}
		im.report(s, hiddenKey, detail, "give the receiver the public key from "+s.command("secret", "")+", or put the old private key into --secrets")
	}
	im.reportParts(s, e.lacking)
	if !e.Disabled {
		im.report(s, disabled, "the copy is disabled and gets no messages", "when it is complete, run "+s.command("enable", ""))
	}
}

func (im *importer) reportHeaders(s Subject, e *endpoint) {
	for _, name := range e.hiddenHeaders {
		flag := "-H '" + strings.ReplaceAll(name, "'", `'\''`) + ": VALUE'"
		im.report(s, hiddenHeader, "the source hides the value of the header "+name, "run "+s.command("headers", flag)+", or put the value into --secrets")
	}
}
