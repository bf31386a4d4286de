package condition

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/phrase"
)

// A Reach says where a Reporter runs.
type Reach uint8

// The reaches.
const (
	Node     Reach = iota // on every node; the reporter must be cheap
	Server                // on the leader, for the operator
	Accounts              // on the leader, for one account or all
	Apps                  // like Accounts, and also for some applications
	Portals               // like Node, and also for an application's token
)

// applies reports whether a reporter with this reach is asked for a scope.
func (r Reach) applies(s *Scope, isLeader bool) bool {
	switch {
	case r == Portals:
		return s.Portal || len(s.Apps) == 0
	case r != Node && !isLeader, r == Server && !s.Operator:
		return false
	}
	return r == Apps || len(s.Apps) == 0
}

const (
	// A result for which more than maxFresh objects were examined is reused for restFactor times as
	// long as it took, which limits a reporter to 2% of a core. Counting objects, not time, keeps
	// the list of a small server current when the machine is busy.
	maxFresh   = 1000
	restFactor = 50
	maxRest    = 5 * time.Minute
)

// Options connect a Board to its engine. All but IsDiskStalled are required.
type Options struct {
	Now         func() time.Time
	Term        func() uint64 // 0 unless this node is the leader
	AccountName func(account uint64) string
	Logger      *slog.Logger

	IsDiskStalled func() bool // see List
}

// A Board combines the reporters of a server. It is safe for concurrent use.
type Board struct {
	opts    Options
	watches atomic.Uint64 // how many have begun

	mu          sync.Mutex // guards the fields below
	node        string
	reporters   []registered
	costly      map[costlyKey]*costlyResult
	failures    map[string]string    // the last logged error of each reporter
	bugs        map[string]bug       // by place; see NotePanic
	firstSeen   map[string]time.Time // by id, for the conditions that have no stored start
	watched     List                 // of the last Watch
	term        uint64               // of the last Watch
	watchNumber uint64               // of the last Watch
}

type registered struct {
	name   string
	reach  Reach
	report Reporter
}

type costlyKey struct {
	reporter string
	account  uint64
}

type costlyResult struct {
	survey *Survey
	term   uint64
	until  time.Time // by the monotonic clock
}

// NewBoard returns a Board without reporters.
func NewBoard(o Options) *Board {
	return &Board{opts: o, costly: make(map[costlyKey]*costlyResult), failures: make(map[string]string), bugs: make(map[string]bug)}
}

// Register adds a reporter, or replaces the one with its name. The name says what it examines,
// such as "schedules".
func (b *Board) Register(name string, reach Reach, r Reporter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(b.reporters), func(old registered) bool { return old.name == name })
	b.reporters = append(others, registered{name, reach, r})
}

// SetNode names this node of a cluster in its local conditions.
func (b *Board) SetNode(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.node = id
}

// Node returns the name that SetNode has given.
func (b *Board) Node() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.node
}

// List returns the present conditions in a scope. A follower has only its local ones. So has a
// leader with a stalled disk, on which the other reporters could block. A list for applications is
// never reduced, because it would lack the condition that explains why.
func (b *Board) List(scope Scope) List {
	if len(scope.Apps) == 0 && b.opts.IsDiskStalled != nil && b.opts.IsDiskStalled() {
		return b.list(scope, 0, nil)
	}
	return b.list(scope, b.opts.Term(), nil)
}

// Local returns the conditions of this node alone.
func (b *Board) Local() List { return b.list(Scope{Operator: true}, 0, nil) }

// Watch returns all conditions, and keeps them for the metrics. The engine calls it periodically.
func (b *Board) Watch() List {
	number := b.watches.Add(1)
	term, seen := b.opts.Term(), make(map[string]time.Time)
	l := b.list(Scope{Operator: true}, term, seen)
	b.mu.Lock()
	defer b.mu.Unlock()
	if number > b.watchNumber { // or a Watch that began later has a newer list
		b.firstSeen, b.watched, b.term, b.watchNumber = seen, l, term, number
	}
	for key, r := range b.costly {
		if time.Since(r.until) > maxRest {
			delete(b.costly, key)
		}
	}
	return l
}

// Watched returns the list of the last Watch in this node's present term as the leader, if there is one.
func (b *Board) Watched() (_ List, isCurrent bool) {
	term := b.opts.Term()
	b.mu.Lock()
	defer b.mu.Unlock()
	if term == 0 || b.term != term {
		return List{}, false
	}
	return b.watched, true
}

// list asks the reporters that apply to a scope and a term. It notes the starts that it supplies in seen.
func (b *Board) list(scope Scope, term uint64, seen map[string]time.Time) List {
	b.mu.Lock()
	reporters, node, firstSeen := b.reporters, b.node, b.firstSeen
	b.mu.Unlock()
	l := List{Totals: make(map[*Kind]int), OfCustomers: make(map[*Kind]int), notices: make(map[*Kind]int)}
	for _, r := range reporters {
		if !r.reach.applies(&scope, term != 0) {
			continue
		}
		s := b.survey(r, &scope, term)
		for g, found := range s.groups {
			kind, shown := g.kind, 0
			for _, c := range found {
				if !scope.shows(&c) && kind != CheckFailed {
					continue
				}
				if kind.Local && node != "" && c.Subject.Node == "" && !scope.Portal {
					c.Subject.Node, c.Cause = node, "Node "+node+": "+c.Cause
				}
				if c.Subject.Account != 0 {
					c.Subject.AccountName = b.opts.AccountName(c.Subject.Account)
				}
				if c.Since.IsZero() {
					id := c.ID()
					c.Since = cmp.Or(firstSeen[id], s.Now)
					if seen != nil {
						seen[id] = c.Since
					}
				}
				c.Since, c.Count = c.Since.UTC().Truncate(time.Millisecond), max(c.Count, 1)
				c.isSummedUp = scope.sumsUp(&c)
				l.Conditions = append(l.Conditions, c)
				shown++
			}
			if shown == 0 {
				continue
			}
			total := shown + s.totals[g] - len(found)
			l.Totals[kind] += total
			if g.ofCustomers {
				l.OfCustomers[kind] += total
			}
			if g.ofCustomers || g.isMinor {
				l.notices[kind] += total
			}
		}
	}
	slices.SortFunc(l.Conditions, compare)
	linkCauses(l.Conditions)
	return l
}

// survey calls a reporter, unless its last result was costly. The caller must not change the result.
func (b *Board) survey(r registered, scope *Scope, term uint64) *Survey {
	key, began := costlyKey{r.name, scope.Account}, time.Now()
	wantsDetails := scope.Wanted != nil && r.reach == Server // so only the operator can demand costly work
	mayReuse := len(scope.Apps) == 0 && !wantsDetails
	b.mu.Lock()
	if last := b.costly[key]; mayReuse && last != nil && last.term == term {
		if began.Before(last.until) {
			b.mu.Unlock()
			return last.survey
		}
		last.until = began.Add(maxRest) // other callers need not repeat the work meanwhile
	}
	b.mu.Unlock()

	s := &Survey{Account: scope.Account, Apps: scope.Apps, Wanted: scope.Wanted, Now: b.opts.Now()}
	err := panics.Catch(func() error { return r.report(s) })
	if err != nil { // its text may name another account
		s.Add(Condition{Kind: CheckFailed, Subject: Subject{Type: OfServer, ID: r.name}, Cause: "The server could not check its " + r.name + "."})
	}
	for g, found := range s.groups {
		s.groups[g] = first(found)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil && b.failures[r.name] != err.Error() {
		b.failures[r.name] = err.Error()
		b.opts.Logger.With("check", r.name).Error("a check for conditions failed, so their list is incomplete", panics.Attrs(err)...)
	}
	if mayReuse && s.examined > maxFresh {
		b.costly[key] = &costlyResult{s, term, time.Now().Add(min(restFactor*time.Since(began), maxRest))}
	} else if mayReuse {
		delete(b.costly, key)
	}
	return s
}

// WriteMetrics writes the number of conditions of each kind in Prometheus text format. Each node
// counts its own local kinds. The others are absent until the leader has counted them in its term,
// because a zero would look like a recovery. Customers' and minor conditions count as notices.
func (b *Board) WriteMetrics(out io.Writer) {
	local := b.Local()
	watched, isCurrent := b.Watched()
	for _, k := range Kinds {
		n, notices := watched.Totals[k], watched.notices[k]
		if k == CheckFailed && isCurrent { // the leader's own checks can fail too
			n = max(n, local.Totals[k])
		} else if k.Local {
			n, notices = local.Totals[k], local.notices[k]
		} else if !isCurrent {
			continue
		}
		const series = "harepost_conditions{kind=%s,severity=%s} %d\n"
		if notices > 0 && k.Severity != Notice {
			fmt.Fprintf(out, series, phrase.MetricLabel(k.Name), phrase.MetricLabel(Notice), notices)
			n -= notices
		}
		fmt.Fprintf(out, series, phrase.MetricLabel(k.Name), phrase.MetricLabel(k.Severity), n)
	}
}
