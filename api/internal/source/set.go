package source

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/phrase"
)

// MaxSources bounds the sources of a server, each of which holds a connection and a batch.
const MaxSources = 100

// A Set holds the sources of a server.
type Set struct {
	All []*Source // in the order of their URLs; read-only

	stop    context.Context
	cancel  context.CancelFunc
	start   sync.Once
	running sync.WaitGroup
}

// NewSet returns the sources with these URLs. A wrong URL gives a source that fails with its error.
func NewSet(env *web.Env, sends *sendreq.Parser, urls []string) *Set {
	set := new(Set)
	set.stop, set.cancel = context.WithCancel(context.Background())
	for i, text := range urls {
		c, err := parseConfig(text)
		switch {
		case err != nil:
		case i >= MaxSources:
			err = fmt.Errorf("a server reads at most %d sources", MaxSources)
		case set.Find(c.name) != nil:
			err = fmt.Errorf("an earlier source has the name %q: add another with name=", c.name)
		}
		if err != nil {
			err = fmt.Errorf("its URL in --source is wrong: %w", err)
		}
		for n := i + 1; c.name == "" || set.Find(c.name) != nil; n++ {
			c.name = "source-" + strconv.Itoa(n)
		}
		set.All = append(set.All, newSource(env, sends, c, err))
	}
	return set
}

// Check returns an error for each wrong URL. It connects to nothing.
func Check(urls []string) (flaws []error) {
	set := NewSet(&web.Env{Log: slog.New(slog.DiscardHandler)}, nil, urls)
	defer set.cancel()
	for _, s := range set.All {
		if s.flaw != nil {
			flaws = append(flaws, fmt.Errorf("source %s: %w", s.name, s.flaw))
		}
	}
	return flaws
}

func newSource(env *web.Env, sends *sendreq.Parser, c config, flaw error) *Source {
	return &Source{
		config: c, flaw: flaw, env: env, sends: sends, log: env.Log.With("source", c.name),
		logged: map[string]time.Time{}, busy: make(chan struct{}, 1),
		status: Status{Name: c.name, Kind: c.kind, Address: c.address, State: Standby, Since: time.Now()},
	}
}

// Find returns the source with a name, or nil.
func (set *Set) Find(name string) *Source {
	for _, s := range set.All {
		if s.name == name {
			return s
		}
	}
	return nil
}

// Start begins to read, unless Start or Wait was called before.
func (set *Set) Start() {
	set.start.Do(func() {
		for _, s := range set.All {
			set.running.Go(func() { s.run(set.stop) })
		}
	})
}

// Stop lets each source finish its batch, and begin no other. It does not wait.
func (set *Set) Stop() { set.cancel() }

// Wait follows Stop, and returns when the goroutines have ended. The end of Env.Context interrupts them.
func (set *Set) Wait() {
	set.start.Do(func() {})
	set.running.Wait()
}

// WriteMetrics writes the metrics of all sources in Prometheus text format. Without showsNames, it numbers
// them in the order of their names, which is the same on every node.
func (set *Set) WriteMetrics(w io.Writer, showsNames bool) {
	var all []Status
	for _, s := range set.All {
		all = append(all, s.Status())
	}
	slices.SortFunc(all, func(a, b Status) int { return strings.Compare(a.Name, b.Name) })
	for i, st := range all {
		if !showsNames {
			st.Name = strconv.Itoa(i + 1)
		}
		up := 0
		if st.State == Reading || st.State == Waiting {
			up = 1
		}
		fmt.Fprintf(w, "harepost_source_up{source=%s} %d\n", phrase.MetricLabel(st.Name), up)
		fmt.Fprintf(w, "harepost_source_lag_seconds{source=%s} %.3f\n", phrase.MetricLabel(st.Name), st.Lag().Seconds())
		pending := "NaN"
		if st.PendingKnown() {
			pending = strconv.FormatInt(st.Pending, 10)
		}
		fmt.Fprintf(w, "harepost_source_pending{source=%s} %s\n", phrase.MetricLabel(st.Name), pending)
		fmt.Fprintf(w, "harepost_source_refused{source=%s} %d\n", phrase.MetricLabel(st.Name), st.Refused)
		fmt.Fprintf(w, "harepost_source_accepted_total{source=%s} %d\n", phrase.MetricLabel(st.Name), st.Accepted)
		fmt.Fprintf(w, "harepost_source_errors_total{source=%s} %d\n", phrase.MetricLabel(st.Name), st.Errors)
	}
}
