package condition

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

// A Condition is one thing that is wrong, or that waits for a person.
type Condition struct {
	Kind    *Kind
	Subject Subject
	Since   time.Time // if the reporter has no stored time, the board sets when it first saw the condition
	Count   int64     // of what the kind counts, such as waiting deliveries; at least 1 in a list

	// Cause is a whole sentence that names the subject. It has no relative time, no payload, no part
	// of a response but its status, and no query or credentials of a URL.
	Cause string
	// Command is the next step without --account-id, as [Command] returns it. It is empty if the
	// step is outside Harepost.
	Command string
	// Advice replaces the kind's advice, except in a portal. It is empty unless the kind's advice would
	// do harm, or would not help.
	Advice string

	// Released operator events show these.
	Code      string    // of the last failure, or the cause of an outage
	Detail    string    // the server's explanation of Code
	ExpiresAt time.Time // of a certificate

	// Receiver names the company's own receiver whose failure has caused the condition: its scheme, host and
	// port, or a flow. It is empty if there is none, or more than one.
	Receiver string
	// LatestAt is when the last of the counted things has happened, or zero if the reporter does not know.
	LatestAt time.Time
	// IsMinor makes it a notice, whatever its kind's severity.
	IsMinor bool

	causeID    string // set by the board; see linkCauses
	isSummedUp bool   // set by the board; see Scope.sumsUp
}

// ManyTimeouts suggest an overloaded receiver, for which TimeoutAdvice replaces a kind's advice.
const (
	ManyTimeouts  = 30
	TimeoutAdvice = "If the receiver is overloaded, set its destination's --parallelism to its number of workers: more attempts would add to its load."
)

// Severity returns the severity that c has in its list.
func (c *Condition) Severity() Severity {
	if c.isSummedUp || c.IsMinor {
		return Notice
	}
	return c.Kind.Severity
}

// A Subject is the thing that a condition is about.
type Subject struct {
	Type SubjectType
	ID   string // as the routes of its type take it; empty for the server
	Node string // the node that has the condition; the board sets it for a local kind

	Account     uint64 // 0 if it belongs to none
	AccountName string // set by the board
	App         App    // zero unless it belongs to an application
	IsCustomer  bool   // it belongs to customers, and not to the account's company, as an inbox does
}

// An Owner says whose trouble a condition is.
type Owner string

// The owners.
const (
	ServerOwner   Owner = "server"
	CompanyOwner  Owner = "company"  // of an account: its sends, schedules, queues, sources and inboxes
	CustomerOwner Owner = "customer" // an application's endpoints and consumers, and its dead letters
)

// Owner returns whose trouble c is. Only the company can pause or limit a customer's endpoint.
func (c *Condition) Owner() Owner {
	isCompanysChoice := c.Kind == DestinationPaused || c.Kind == DestinationLimited
	switch {
	case c.Subject.IsCustomer && !isCompanysChoice:
		return CustomerOwner
	case c.Subject.Account != 0:
		return CompanyOwner
	}
	return ServerOwner
}

// An App names an application.
type App struct{ ID, UID, Name string }

// A SubjectType says what a subject's ID names.
type SubjectType string

// The types of subjects.
const (
	OfServer      SubjectType = "server" // the ID may name a part, such as "proxy"
	OfNode        SubjectType = "node"
	OfTask        SubjectType = "task"
	OfBackups     SubjectType = "backups"
	OfSource      SubjectType = "source"
	OfAccount     SubjectType = "account"
	OfDestination SubjectType = "destination"
	OfEndpoint    SubjectType = "endpoint"
	OfInbox       SubjectType = "inbox"
	OfDelivery    SubjectType = "delivery"
	OfQueue       SubjectType = "queue"
	OfSchedule    SubjectType = "schedule"
	OfCredential  SubjectType = "credential"
	OfJob         SubjectType = "job"
)

// ID returns an id that stays the same for as long as the kind and the subject do.
func (c *Condition) ID() string {
	s := &c.Subject
	key := fmt.Appendf(nil, "%s %d %q %s %s", c.Kind.Name, s.Account, s.Node, s.Type, s.ID)
	if s.IsCustomer && s.Type == OfAccount { // the company may have the same kind
		key = append(key, " customers"...)
	}
	sum := sha256.Sum256(key)
	return fmt.Sprintf("cond_%x", sum[:10])
}

// compare orders conditions as a list does: customers' last, by severity, and then the newest first.
func compare(x, y Condition) int {
	a, b := &x.Subject, &y.Subject
	return cmp.Or(cmp.Compare(x.rank(), y.rank()), y.Since.Compare(x.Since), cmp.Compare(x.Kind.Name, y.Kind.Name),
		cmp.Compare(a.Account, b.Account), cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
}

func (c *Condition) rank() int {
	if c.isSummedUp {
		return len(severities)
	}
	return slices.Index(severities, c.Severity())
}

// Command returns a command line, such as Command("queues resume", name). It quotes the arguments,
// but not the verb, which may end with flags.
func Command(verb string, args ...string) string {
	words := []string{"harepost", verb}
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		words = append(words, "--")
	}
	for _, arg := range args {
		words = append(words, phrase.Word(arg))
	}
	return strings.Join(words, " ")
}
