package job

import (
	"iter"
	"slices"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/filters"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// FilterTexts yields the name that each field of a filter has in the API, with its value as text. The
// text is empty if the field is not set.
func FilterTexts(f *delivery.Filter) iter.Seq2[string, string] {
	return func(yield func(name, text string) bool) {
		for _, field := range filters.All {
			if !field.Implied && !yield(field.Name, field.Text(f)) {
				return
			}
		}
	}
}

// FilterField returns a pointer to the field of f that has a name in the API, or nil.
func FilterField(f *delivery.Filter, name string) any {
	for _, field := range filters.All {
		if !field.Implied && field.Name == name {
			return field.In(f)
		}
	}
	return nil
}

// HasExtendedFilter reports whether the filter has a field that came with release 0.2.0. Older
// releases refuse to decode such a job, and so never run it with a wider filter.
func (j *Job) HasExtendedFilter() bool {
	return slices.ContainsFunc(filters.All, func(field filters.Field) bool {
		return field.Protocol == protocol.Records && field.IsSet(&j.Filter)
	})
}

// HasCustomerFilter is HasExtendedFilter for the fields that release 0.2.0 lacks.
func (j *Job) HasCustomerFilter() bool { return filters.Need(&j.Filter).Version >= protocol.Release0_3 }
