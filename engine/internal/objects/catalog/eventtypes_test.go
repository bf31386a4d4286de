package catalog

import (
	"testing"

	"github.com/harepost/harepost/engine/dryrun"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

func TestEventTypeKeepsItsFlagsAndGroup(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	flagged := fanout.EventType{Name: "b", FeatureFlag: "x", MoreFeatureFlags: []string{"y"}, GroupName: "g"}
	must(f.CreateEventType(ctx, f.a, flagged))
	stored := must(f.EventType(ctx, f.a, "b"))
	equal(t, append(stored.FeatureFlags(), stored.GroupName), []string{"x", "y", "g"})
}

func (f fixture) importTypes(archiveOthers bool, names ...string) (fanout.TypeChanges, error) {
	in := fanout.TypeImport{ArchiveOthers: archiveOthers}
	for _, name := range names {
		in.Types = append(in.Types, fanout.ImportedType{Name: name, GroupName: "g"})
	}
	return f.ImportEventTypes(f.t.Context(), f.a, in)
}

// A countingLog counts the appended commands.
type countingLog struct {
	core.Log
	commands *int
}

func (l countingLog) AppendBatch(term uint64, batch []core.Proposal) error {
	*l.commands += len(batch)
	return l.Log.AppendBatch(term, batch)
}

func TestImportIsOneCommandAndItsRepetitionNone(t *testing.T) {
	f, commands := newFixture(t), 0
	must(f.importTypes(false, "a"))
	f.core.Log = countingLog{f.core.Log, &commands}
	equal(t, must(f.importTypes(true, "c", "b")), fanout.TypeChanges{Created: []string{"b", "c"}, Archived: []string{"a"}})
	equal(t, must(f.importTypes(true, "c", "b")), fanout.TypeChanges{})
	equal(t, commands, 1)
}

func TestDryRunOfAnImportWritesNothing(t *testing.T) {
	f := newFixture(t)
	before := f.core.State().Protocol()
	in := fanout.TypeImport{Types: []fanout.ImportedType{{Name: "a", FeatureFlag: "x", MoreFeatureFlags: []string{"y"}, GroupName: "g"}}}
	equal(t, must(f.ImportEventTypes(dryrun.With(t.Context(), dryrun.Run{}), f.a, in)).Created, []string{"a"})
	equal(t, f.count(record.EventType.Range()), 0)
	equal(t, f.core.State().Protocol(), before)
}

func TestImportOnAFullDiskWorksUnlessItGrows(t *testing.T) {
	f := newFixture(t)
	must(f.importTypes(false, "a", "b"))
	f.core.Space = &coretest.Space{Refusal: core.ErrStorageFull}
	wantErr(t, errOf(f.importTypes(true, "a", "c")), core.ErrStorageFull)
	equal(t, must(f.importTypes(true, "a")), fanout.TypeChanges{Archived: []string{"b"}})
}

func TestImportedTypesCountTowardsTheLimit(t *testing.T) {
	limit := record.EventType.MaxCount
	t.Cleanup(func() { record.EventType.MaxCount = limit })
	record.EventType.MaxCount = 3
	f := newFixture(t)
	must(f.CreateEventType(t.Context(), f.a, fanout.EventType{Name: "a"}))
	wantErr(t, errOf(f.importTypes(false, "b", "c", "d")), fanout.ErrLimit)
	equal(t, f.count(record.EventType.Range()), 1)
	must(f.importTypes(false, "a", "b", "c"))
	wantErr(t, errOf(f.CreateEventType(t.Context(), f.a, fanout.EventType{Name: "d"})), fanout.ErrLimit)
}
