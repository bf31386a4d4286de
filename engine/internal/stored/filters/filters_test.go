package filters

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A field that the table or Match lacks would widen a purge.
func TestEveryFieldHasOneRowAndNarrowsTheFilter(t *testing.T) {
	at := time.UnixMilli(1781101330000)
	for field := range reflect.TypeFor[delivery.Filter]().Fields() {
		var f delivery.Filter
		v := reflect.ValueOf(&f).Elem().FieldByIndex(field.Index)
		for _, value := range []any{at, [20]byte{1}, true, uint64(1)} { // the number also makes a string
			if given := reflect.ValueOf(value); given.CanConvert(v.Type()) {
				v.Set(given.Convert(v.Type()))
			}
		}
		if rows := slices.DeleteFunc(slices.Clone(All), func(row Field) bool { return row.Text(&f) == "" }); len(rows) != 1 {
			t.Errorf("%s has %d rows in All", field.Name, len(rows))
		}
		early, late := delivery.Delivery{Status: delivery.Delivered}, delivery.Delivery{Status: delivery.Delivered, CreatedAt: at}
		if f.HidesURLs { // it changes how a text matches
			f.TargetContains, early.Target, late.Target = "hush", "?token=hush1", "?token=hush1"
		}
		if f.Match(&early) && f.Match(&late) && field.Name != "Payload" { // a list applies that one, or fails
			t.Errorf("Match ignores %s", field.Name)
		}
	}
}

func TestFieldsHaveTheirOwnNamesAndNewOnesATag(t *testing.T) {
	seen := map[string]bool{}
	for _, field := range All {
		if seen[field.Name] || (field.Tag != 0) != (field.Protocol > protocol.Release0_3) {
			t.Errorf("%s is repeated, or its tag %d does not fit protocol %d", field.Name, field.Tag, field.Protocol)
		}
		seen[field.Name] = true
	}
}

func TestNeedNamesTheNewestField(t *testing.T) {
	for f, want := range map[delivery.Filter]protocol.Need{
		{Host: "a", OrderingKey: "b", FailedSince: time.Time{}.Local()}: {},
		{Host: "a", Cause: "b"}:  {Version: protocol.Records, Feature: "a job with cause"},
		{Queue: "a", Cause: "b"}: {Version: protocol.Release0_3, Feature: "a job with queue"},
		{Queue: "a", KeyID: 1}:   {Version: protocol.Release0_4, Feature: "a job with key_id"},
		{AsOf: time.Unix(1, 0)}:  {Version: protocol.Release0_11, Feature: "a job with as_of"},
	} {
		if got := Need(&f); got != want {
			t.Errorf("%+v needs %+v, want %+v", f, got, want)
		}
	}
}
