package job

import (
	"fmt"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/filters"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A job is stored in the oldest version that has all its fields. New fields of the filter need no
// further version, because they have tags.
const (
	version         = 1
	orderedVersion  = 2 // adds the ordering key to the filter
	extendedVersion = 3 // adds the fields of HasExtendedFilter
	resendVersion   = 4 // has Messages and Error instead of the filter
	customerVersion = 5 // adds the other fields of release 0.3.0 to extendedVersion
	taggedVersion   = 6 // adds at least one tagged field to customerVersion, at the job's end
	requestVersion  = 7 // has Request, and then one of the other versions
)

func (j *Job) version() byte {
	switch {
	case j.Kind.OfMessages():
		return resendVersion
	case filters.Need(&j.Filter).Version > protocol.Release0_3:
		return taggedVersion
	case j.HasCustomerFilter():
		return customerVersion
	case j.HasExtendedFilter():
		return extendedVersion
	case j.Filter.OrderingKey != "":
		return orderedVersion
	}
	return version
}

// Append appends the encoding of j.
func (j *Job) Append(dst []byte) []byte { return codec.Append(dst, j, jobFields) }

// Read decodes a job from r. Strings alias r's input.
func (j *Job) Read(r *wire.Reader) { *j = codec.Read(r, jobFields) }

// versionFields stores the version and Request, and returns the version of the other fields.
func versionFields(c *codec.Coder, j *Job) byte {
	outer := j.version()
	if j.Request != 0 {
		outer = requestVersion
	}
	if outer = c.Versions(outer, requestVersion); outer != requestVersion {
		return outer
	}
	c.Uint64(&j.Request)
	c.Check(j.Request != 0)
	return c.Versions(j.version(), taggedVersion)
}

func jobFields(c *codec.Coder, j *Job) {
	version := versionFields(c, j)
	codec.ID(c, &j.ID)
	codec.ID(c, &j.Account)
	codec.Byte(c, &j.Kind)
	c.Check(j.Kind.Valid() && j.Kind.OfMessages() == (version == resendVersion))
	codec.Byte(c, &j.Status)
	c.Check(j.Status >= Running && j.Status <= Canceled || j.Status == Counted && j.Request != 0)
	c.Count(&j.RatePerSecond, 1<<40)
	c.Int64(&j.Matched)
	c.Int64(&j.Done)
	c.Int64(&j.Skipped)
	c.Fixed(j.After[:])
	c.Millis(&j.CreatedAt)
	c.Millis(&j.UpdatedAt)
	if version == resendVersion {
		if c.Decoding() {
			j.Messages = new(fanout.Selection)
		}
		selectionFields(c, j.Messages)
		c.String(&j.Error)
		return
	}
	fixedFilterFields(c, &j.Filter, version)
	if j.Kind == Change && j.Status != Counted { // older releases refuse the kind
		changeField(c, j)
	}
	if version == taggedVersion {
		taggedFilterFields(c, &j.Filter)
	}
}

// fixedFilterFields has the layouts that were released, and must not change.
func fixedFilterFields(c *codec.Coder, f *delivery.Filter, version byte) {
	filterValues(c, &f.Status, &f.Dead, &f.Pending, &f.TargetPrefix, &f.Host, &f.Label, &f.IdempotencyKey)
	if version >= orderedVersion {
		filterValues(c, &f.OrderingKey)
	}
	filterValues(c, &f.Since, &f.Until)
	if version >= extendedVersion {
		filterValues(c, &f.TargetContains, &f.Destination, &f.Cause, &f.ResponseStatus, &f.Failed)
	}
	if version >= customerVersion {
		filterValues(c, &f.App, &f.Endpoint, &f.EventType, &f.Queue, &f.ScheduleID, &f.CallbackOf, &f.UpdatedSince, &f.FailedSince)
	}
}

func taggedFilterFields(c *codec.Coder, f *delivery.Filter) {
	for _, field := range filters.All {
		if field.Tag != 0 && c.Optional(field.Tag, field.Protocol, field.Name, field.IsSet(f)) {
			filterValues(c, field.In(f))
			c.Check(field.IsSet(f))
		}
	}
	c.Check(filters.Need(f).Version > protocol.Release0_3)
}

// filterValues stores fields of a filter, each as its type requires.
func filterValues(c *codec.Coder, fields ...any) {
	for _, field := range fields {
		switch v := field.(type) {
		case *bool:
			c.Bool(v)
		case *string:
			c.String(v)
		case *time.Time:
			exactTime(c, v)
		case *[20]byte:
			c.Fixed(v[:])
		case *account.KeyID:
			codec.ID(c, v)
		case *delivery.Status:
			codec.Byte(c, v)
		default:
			panic(fmt.Sprintf("job: a filter's %T has no encoding", v))
		}
	}
}

// changeField stores a change. Only a running job keeps the values of its headers.
func changeField(c *codec.Coder, j *Job) {
	var encoded []byte
	if !c.Decoding() {
		encoded = amend.Encode(*j.Change, j.Status == Running)
	}
	c.SharedBytes(&encoded)
	if c.Decoding() {
		var err error
		j.Change, err = amend.Decode(encoded)
		c.Check(err == nil)
	}
}

// The flags in the stored kind of a selection.
const (
	byCustomerFlag = 1 << 7
	hasTagFlag     = 1 << 6
	hasAsOfFlag    = 1 << 5 // since protocol.Release0_11
)

// selectionFields decodes a selection that does not alias the input.
func selectionFields(c *codec.Coder, s *fanout.Selection) {
	kind := s.Kind
	if s.ByCustomer {
		kind |= byCustomerFlag
	}
	if s.Tag != "" {
		kind |= hasTagFlag
	}
	if !s.AsOf.IsZero() {
		kind |= hasAsOfFlag
	}
	codec.Byte(c, &kind)
	if c.Decoding() {
		s.Kind, s.ByCustomer = kind&^(byCustomerFlag|hasTagFlag|hasAsOfFlag), kind&byCustomerFlag != 0
	}
	c.Check(s.Kind >= fanout.Failed && s.Kind <= fanout.Missed)
	c.Fixed(s.App[:])
	c.Fixed(s.Endpoint[:])
	exactTime(c, &s.Since)
	exactTime(c, &s.Until)
	for i := range codec.List(c, &s.EventTypes) {
		c.CopiedString(&s.EventTypes[i])
	}
	c.CopiedString(&s.Channel)
	if kind&hasTagFlag != 0 {
		c.CopiedString(&s.Tag)
	}
	optionalCount(c, &s.Status, math.MaxUint8)
	optionalCount(c, &s.StatusClass, 900)
	if kind&hasAsOfFlag != 0 {
		exactTime(c, &s.AsOf)
	}
}

func optionalCount[T ~int | ~uint8](c *codec.Coder, v **T, limit int) {
	if !c.Has(*v != nil) {
		return
	}
	var n int
	if *v != nil {
		n = int(**v)
	}
	c.Count(&n, limit)
	if c.Decoding() {
		*v = new(T(n))
	}
}

// exactTime stores a time that may be zero. It keeps nanoseconds, so a filter is stored exactly.
func exactTime(c *codec.Coder, t *time.Time) {
	if !c.Has(!t.IsZero()) {
		return
	}
	seconds, nanos := t.Unix(), t.Nanosecond()
	c.Int64(&seconds)
	c.Count(&nanos, 1e9-1)
	if c.Decoding() {
		*t = time.Unix(seconds, int64(nanos)).UTC()
	}
}
