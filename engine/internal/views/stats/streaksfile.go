package stats

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// The lanes have a file of their own. Its layout is:
//
//	version   byte
//	lanes     see laneFields
//	checksum  as in the other file
const (
	lanesFileName    = "destinations"
	lanesFileVersion = 2 // version 1 lacks the deliveries
)

// encodeLanes writes the content of the file. It drops what has expired, and deleted accounts.
func (c *Collector) encodeLanes(to io.Writer) error {
	b, now, dir := []byte{lanesFileVersion}, c.core.TrustedNow().UnixMilli(), c.core.State().Directory()
	c.eachResults(Server, func(a account.ID, r *laneResults) {
		r.dropExpired(now)
		if !dir.Has(a) || len(r.succeededAt)+len(r.failing) == 0 {
			delete(c.lanes, a)
			return
		}
		for destination, at := range r.succeededAt {
			b = codec.Append(b, &FailingLane{Lane: state.Lane{Account: a, Destination: destination}, LastSuccess: at}, laneFields(lanesFileVersion))
		}
		for _, f := range r.failing {
			b = codec.Append(b, f, laneFields(lanesFileVersion))
		}
	})
	_, err := to.Write(appendChecksum(b))
	return err
}

func (r *laneResults) dropExpired(now int64) {
	maps.DeleteFunc(r.succeededAt, func(_ uint64, at int64) bool { return max(now-at, at-now) > 2*SuccessMemory.Milliseconds() })
	maps.DeleteFunc(r.failing, func(_ uint64, f *FailingLane) bool {
		f.URLs = slices.DeleteFunc(f.URLs, func(s URLStreak) bool { return s.isExpired(now) })
		f.Deliveries = slices.DeleteFunc(f.Deliveries, func(s DeliveryStreak) bool { return s.isExpired(now) })
		return f.isEmpty()
	})
}

// laneFields stores a failing lane, or without streaks only the last success of a lane.
func laneFields(version byte) func(*codec.Coder, *FailingLane) {
	streak := func(c *codec.Coder, s *Streak) {
		c.Int64(&s.First)
		c.Int64(&s.Last)
		c.Int64(&s.RetryAt)
		c.Int(&s.HTTPStatus)
		c.CopiedString(&s.Code)
		if version > 1 {
			c.Fixed(s.Delivery[:])
		}
	}
	return func(c *codec.Coder, f *FailingLane) {
		codec.ID(c, &f.Account)
		c.Uint64(&f.Destination)
		c.Int64(&f.LastSuccess)
		codec.ListUpTo(c, &f.URLs, maxURLStreaks)
		if version > 1 {
			codec.ListUpTo(c, &f.Deliveries, maxDeliveryStreaks)
		}
		if f.isEmpty() {
			return
		}
		codec.Nested(c, &f.Name, lane.Name.Append, lane.ReadName)
		streak(c, &f.Whole)
		for i := range f.URLs {
			streak(c, &f.URLs[i].Streak)
			c.Uint64(&f.URLs[i].URL)
			c.Bool(&f.URLs[i].Isolated)
		}
		for i := range f.Deliveries {
			d := &f.Deliveries[i]
			streak(c, &d.Streak)
			c.Bool(&d.Isolated)
			c.Bool(&d.IsOrdered)
		}
	}
}

// decodeLanes loads the file without its checksum. After an error, c has no lanes.
func (c *Collector) decodeLanes(b []byte) error {
	r := wire.NewReader(b)
	version := r.Byte()
	if version == 0 || version > lanesFileVersion {
		return errors.New("the version is unknown")
	}
	for len(r.Rest()) > 0 && r.Err() == nil {
		f := codec.Read(&r, laneFields(version))
		results := c.resultsOf(f.Account)
		if f.isEmpty() {
			results.succeededAt[f.Destination] = f.LastSuccess
		} else {
			f.Name.Text = strings.Clone(f.Name.Text)
			results.failing[f.Destination] = new(f)
		}
	}
	if r.Err() != nil {
		clear(c.lanes)
	}
	return r.Err()
}
