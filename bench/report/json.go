package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
)

// Limits of Read. A one-day soak with ten values per second reaches a fifth of them.
const (
	maxJSONBytes = 128 << 20
	maxRounds    = 100_000
)

// WriteJSON writes the report with its groups, ratios and warnings, omitting non-finite numbers.
// The output is one line, because indenting would triple the size of a timeline.
func (r *Report) WriteJSON(w io.Writer) error {
	clean := r.finite()
	clean.Format = FormatVersion
	groups := clean.Groups()
	for _, round := range clean.Rounds {
		for name, d := range round.Latencies {
			d.Buckets = nil // they would take megabytes
			round.Latencies[name] = d
		}
	}
	err := json.NewEncoder(w).Encode(struct {
		*Report
		Groups []Group  `json:"groups"`
		Ratios []Ratio  `json:"ratios"`
		Warns  []string `json:"warnings,omitempty"`
	}{clean, groups, clean.Ratios(), clean.Warnings()})
	if err != nil {
		return fmt.Errorf("report: write as JSON: %w", err)
	}
	return nil
}

// finite returns a copy without NaN and infinities, so that one bad value cannot fail the encoding.
func (r *Report) finite() *Report {
	out := *r
	out.Rounds = make([]Round, len(r.Rounds))
	for i, round := range r.Rounds {
		round.Values = finiteValues(round.Values)
		round.Latencies = finiteLatencies(round.Latencies)
		timeline := make([]Sample, len(round.Timeline))
		for j, s := range round.Timeline {
			timeline[j] = Sample{s.AtMS, finiteValues(s.Values)}
		}
		round.Timeline = timeline
		out.Rounds[i] = round
	}
	out.Findings = nil
	for _, f := range r.Findings {
		if finite(f.Value) {
			out.Findings = append(out.Findings, f)
		} else {
			out.Notes = append(out.Notes[:len(out.Notes):len(out.Notes)], f.Name+" is not a finite number")
		}
	}
	return &out
}

func finiteValues(values map[string]float64) map[string]float64 {
	out := maps.Clone(values)
	maps.DeleteFunc(out, func(_ string, v float64) bool { return !finite(v) })
	return out
}

func finiteLatencies(latencies map[string]Distribution) map[string]Distribution {
	out := maps.Clone(latencies)
	maps.DeleteFunc(out, func(_ string, d Distribution) bool { return d.check() != nil })
	return out
}

// check returns an error if d has non-finite values or unordered quantiles.
func (d Distribution) check() error {
	if !finite(d.MeanMS) || !finite(d.MaxMS) {
		return errors.New("the mean or maximum is not finite")
	}
	for i, q := range d.Quantiles {
		if !finite(q.MS) || !(0 <= q.Percent && q.Percent <= 100) {
			return fmt.Errorf("quantiles[%d]: %v %% is %v ms", i, q.Percent, q.MS)
		}
		if i > 0 && q.Percent <= d.Quantiles[i-1].Percent {
			return fmt.Errorf("quantiles[%d]: %v %% does not come after %v %%", i, q.Percent, d.Quantiles[i-1].Percent)
		}
	}
	return nil
}

// Read parses the output of WriteJSON. It ignores unknown fields and rejects other format versions.
func Read(in io.Reader) (*Report, error) { return read(in, maxJSONBytes) }

func read(in io.Reader, maxBytes int) (*Report, error) {
	text, err := io.ReadAll(io.LimitReader(in, int64(maxBytes)+1))
	if err != nil {
		return nil, fmt.Errorf("report: read: %w", err)
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("report: read: more than %s of JSON", quantity(float64(maxBytes), "B"))
	}
	// Check the version first, since the other fields may differ between versions.
	var head struct {
		Format *int `json:"format"`
	}
	if err := decode(text, &head); err != nil {
		return nil, err
	}
	if head.Format == nil {
		return nil, errors.New(`report: read: the field "format" is missing: this is not a report`)
	}
	if *head.Format != FormatVersion {
		return nil, fmt.Errorf(`report: read: the field "format" is %d, and this program reads %d`, *head.Format, FormatVersion)
	}
	r := new(Report)
	if err := decode(text, r); err != nil {
		return nil, err
	}
	if err := r.validate(); err != nil {
		return nil, fmt.Errorf("report: read: %w", err)
	}
	return r, nil
}

// decode unmarshals text. Its error names the mistyped field or the offset of a syntax error.
func decode(text []byte, into any) error {
	err := json.Unmarshal(text, into)
	var wrongType *json.UnmarshalTypeError
	var syntax *json.SyntaxError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &wrongType) && wrongType.Field != "":
		return fmt.Errorf("report: read: the field %q is a JSON %s, want a %s", wrongType.Field, wrongType.Value, wrongType.Type)
	case errors.As(err, &syntax):
		return fmt.Errorf("report: read: at byte %d: %w", syntax.Offset, err)
	default:
		return fmt.Errorf("report: read: %w", err)
	}
}

// validate returns an error for the first required field that is missing or invalid.
func (r *Report) validate() error {
	if r.Scenario == "" {
		return errors.New(`the field "scenario" is missing or empty`)
	}
	if len(r.Rounds) > maxRounds {
		return fmt.Errorf(`the field "rounds" has %d rounds, more than %d`, len(r.Rounds), maxRounds)
	}
	for i, round := range r.Rounds {
		if round.System == "" {
			return fmt.Errorf(`the field "rounds[%d].system" is missing or empty`, i)
		}
		if !finite(round.Load.Value) {
			return fmt.Errorf(`the field "rounds[%d].load.value" is %v, beyond %v`, i, round.Load.Value, maxValue)
		}
		if round.Number < 1 {
			return fmt.Errorf(`the field "rounds[%d].number" is %d, want at least 1`, i, round.Number)
		}
		for name, d := range round.Latencies {
			if err := d.check(); err != nil {
				return fmt.Errorf(`the field "rounds[%d].latencies[%q]": %w`, i, name, err)
			}
		}
	}
	return nil
}
