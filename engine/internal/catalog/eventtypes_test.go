package catalog

import (
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
)

func TestEventTypeKeepsItsReleasedFormDuringAnUpgrade(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	upgraded := f.core.Log
	f.core.Log = previousLog{upgraded}
	equal(t, must(f.CreateEventType(ctx, f.a, fanout.EventType{Name: "a", FeatureFlag: "x", GroupName: "g"})).GroupName, "")
	flagged := fanout.EventType{Name: "b", FeatureFlag: "x", MoreFeatureFlags: []string{"y"}, GroupName: "g"}
	equal[error](t, errOf(f.CreateEventType(ctx, f.a, flagged)), &core.UpgradeError{Feature: "several feature flags for an event type", Node: "n2"})
	f.core.Log = upgraded
	must(f.CreateEventType(ctx, f.a, flagged))
	stored := must(f.EventType(ctx, f.a, "b"))
	equal(t, append(stored.FeatureFlags(), stored.GroupName), []string{"x", "y", "g"})
}
