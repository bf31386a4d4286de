//go:build linux

package torture

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
)

// A Record is the result of a run.
type Record struct {
	Started  time.Time `json:"started"`
	Seed     uint64    `json:"seed"`
	Nodes    int       `json:"nodes"`
	Isolated bool      `json:"isolated"`
	Rate     int       `json:"sends_per_second"`
	Events   []Event   `json:"events"`

	// Aborted is why the run ended early. Losses are then unknown, and are not counted.
	Aborted string `json:"aborted,omitempty"`

	TookMS int64  `json:"took_ms"`
	Counts Counts `json:"counts"`

	Lost       int `json:"lost"`         // sends that were acknowledged and never arrived
	Unexpected int `json:"unexpected"`   // sends that were refused and arrived
	Checks     int `json:"quiet_points"` // how often the nodes were compared

	// These are zero without Options.MessageRate.
	Messages     int `json:"messages,omitempty"`      // that were acknowledged
	LostMessages int `json:"lost_messages,omitempty"` // once for each endpoint at which one never arrived

	// Elections counts leader changes that no event caused, which happen on a busy machine.
	Elections int `json:"elections_between_events"`

	// Responses counts unexpected responses to sends, by text.
	Responses map[string]int `json:"strange_answers,omitempty"`
	// Broken describes every violated guarantee.
	Broken []string `json:"broken,omitempty"`
}

// An Event is one event and its consequences.
type Event struct {
	Number int    `json:"number"`
	Kind   Kind   `json:"kind"`
	What   string `json:"what"`  // its details, such as the node
	AtMS   int64  `json:"at_ms"` // when the fault was injected, since the start of the run

	// AcceptedMS and DeliveredMS are the times from the fault until the first later send was
	// accepted and received. The gaps are the longest times without an acknowledgement or an
	// arrival.
	AcceptedMS    int64 `json:"accepted_after_ms"`
	AcceptedGapMS int64 `json:"accepted_gap_ms"`
	DeliveredMS   int64 `json:"delivered_after_ms"`
	DeliveryGapMS int64 `json:"delivery_gap_ms"`
	// RetryMS is the longest time from a send's first failure until its acknowledgement.
	RetryMS int64 `json:"retry_ms"`
	// RecoveredMS is the time from the end of the fault until every node was ready and
	// accepted sends.
	RecoveredMS int64 `json:"well_after_ms"`

	Elections int `json:"elections"` // leader changes
	Repeated  int `json:"repeated"`  // repeated attempts
	InFlight  int `json:"under_way"` // attempts in flight when the fault was injected
	Late      int `json:"late"`      // attempts from a former leader after its successor was seen; the most in one term

	Counts Counts `json:"counts"` // during the event

	mayExit *node // the fault may end this node's process even after it is over
}

// describe appends to the event's details.
func (e *Event) describe(format string, args ...any) { e.What += fmt.Sprintf(format, args...) }

func (e *Event) setMeasurements(w window) {
	e.AtMS = w.began.Milliseconds()
	e.AcceptedMS, e.AcceptedGapMS = roundUpMS(w.acceptedAfter), w.acceptedGap.Milliseconds()
	e.DeliveredMS, e.DeliveryGapMS = roundUpMS(w.arrivedAfter), w.arrivalGap.Milliseconds()
	e.RetryMS = w.retrying.Milliseconds()
	e.Elections, e.Repeated, e.InFlight, e.Late = w.elections, w.counts.Repeated, w.inFlight, w.late
	e.Counts = w.counts
}

// roundUpMS returns whole milliseconds. It rounds up, because 0 means that nothing happened.
func roundUpMS(d time.Duration) int64 { return (d + time.Millisecond - 1).Milliseconds() }

// String returns a one-line summary of the event.
func (e *Event) String() string {
	return fmt.Sprintf("%3d %7.1fs %-15s %s: accepted after %s (gap %s), delivered after %s (gap %s), recovered after %s; %d elections, repeated %d (%d in flight, %d late); %d acknowledged, %d refused, %d unknown, %d retries (for %s), %d skipped",
		e.Number, float64(e.AtMS)/1000, e.Kind, e.What,
		seconds(e.AcceptedMS), seconds(e.AcceptedGapMS), seconds(e.DeliveredMS), seconds(e.DeliveryGapMS), seconds(e.RecoveredMS),
		e.Elections, e.Repeated, e.InFlight, e.Late,
		e.Counts.Acknowledged, e.Counts.Refused, e.Counts.Unknown, e.Counts.Retried-e.Counts.Rechecked, seconds(e.RetryMS), e.Counts.Skipped)
}

func seconds(ms int64) string { return fmt.Sprintf("%.2fs", float64(ms)/1000) }

// Write writes the record as a table with a row for each kind of event.
func (r *Record) Write(w io.Writer) error {
	fmt.Fprintf(w, "%d nodes, seed %d, %d events in %s: %d sends, %d acknowledged, %d refused, %d with unknown outcome; %d requests, %d retries, %d repeated after the acknowledgement\n",
		r.Nodes, r.Seed, len(r.Events), (time.Duration(r.TookMS) * time.Millisecond).Round(time.Second),
		r.Counts.Sent, r.Counts.Acknowledged, r.Counts.Refused, r.Counts.Unknown,
		r.Counts.Requests, r.Counts.Retried-r.Counts.Rechecked, r.Counts.Rechecked)
	lost, lostMessages := strconv.Itoa(r.Lost), strconv.Itoa(r.LostMessages)
	if r.Aborted != "" {
		fmt.Fprintln(w, "ABORTED:", r.Aborted)
		lost, lostMessages = "unknown", "unknown"
	}
	if r.Messages > 0 {
		fmt.Fprintf(w, "%d messages acknowledged, each for %d endpoints; lost %s\n", r.Messages, endpointsPerApp, lostMessages)
	}
	fmt.Fprintf(w, "lost %s, unexpected %d, repeated attempts %d, broken promises %d; nodes compared %d times; %d elections between events\n\n",
		lost, r.Unexpected, r.Counts.Repeated, len(r.Broken), r.Checks, r.Elections)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "event\tcount\taccepted after p50\tmax\tgap max\tretry max\tdelivered after p50\tmax\tgap max\trecovered after max\trepeated max\trepeated all\tlate max\t")
	for _, k := range kinds {
		r.writeRow(t, k.name)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	var responses []string
	for text, times := range r.Responses {
		responses = append(responses, fmt.Sprintf("%s (%d times)", strings.TrimSpace(text), times))
	}
	slices.Sort(responses)
	for _, text := range responses {
		fmt.Fprintln(w, "unexpected response:", text)
	}
	for _, text := range r.Broken {
		fmt.Fprintln(w, "BROKEN:", text)
	}
	return nil
}

func (r *Record) writeRow(w io.Writer, of Kind) {
	events := slices.DeleteFunc(slices.Clone(r.Events), func(e Event) bool { return e.Kind != of })
	if len(events) == 0 {
		return
	}
	sortBy := func(value func(Event) int64) (median, highest int64) {
		slices.SortFunc(events, func(a, b Event) int { return cmp.Compare(value(a), value(b)) })
		return value(events[(len(events)-1)/2]), value(events[len(events)-1])
	}
	accepted, maxAccepted := sortBy(func(e Event) int64 { return e.AcceptedMS })
	_, maxAcceptedGap := sortBy(func(e Event) int64 { return e.AcceptedGapMS })
	_, maxRetry := sortBy(func(e Event) int64 { return e.RetryMS })
	waitDelivered, maxDelivered := sortBy(func(e Event) int64 { return e.DeliveredMS })
	_, maxDeliveryGap := sortBy(func(e Event) int64 { return e.DeliveryGapMS })
	_, maxRecovered := sortBy(func(e Event) int64 { return e.RecoveredMS })
	_, maxLate := sortBy(func(e Event) int64 { return int64(e.Late) })
	_, maxRepeated := sortBy(func(e Event) int64 { return int64(e.Repeated) })
	repeated := 0
	for _, e := range events {
		repeated += e.Repeated
	}
	fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t%d\t\n", of, len(events),
		seconds(accepted), seconds(maxAccepted), seconds(maxAcceptedGap), seconds(maxRetry),
		seconds(waitDelivered), seconds(maxDelivered), seconds(maxDeliveryGap), seconds(maxRecovered),
		maxRepeated, repeated, maxLate)
}
