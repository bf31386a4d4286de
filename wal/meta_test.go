package wal

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/must"
)

// withDamagedSlots returns a copy of an image in which some slots of meta fail their checksum.
func (m image) withDamagedSlots(slots ...int) image {
	c := m.clone()
	for _, slot := range slots {
		clear(c[metaName][slot*headerBytes:][:512])
	}
	return c
}

// voted returns the image of a log after SetStable and a power cut.
func voted(t *testing.T, vote string) image {
	t.Helper()
	mem := vfs.NewCrashableMem()
	l := mustOpen(t, Options{FS: mem, Logger: quiet})
	defer mustClose(t, l)
	must.NoError(t, l.SetStable([]byte(vote)))
	return imageOf(t, mem.CrashClone(vfs.CrashCloneCfg{}))
}

func stableOf(t *testing.T, m image) string {
	t.Helper()
	l := mustOpen(t, Options{FS: m.disk(t), Logger: quiet})
	defer mustClose(t, l)
	return string(l.Stable())
}

func TestVoteSurvivesPowerCutAndDamageToEitherSlot(t *testing.T) {
	m := voted(t, "vote")
	for slot := range metaSlots {
		must.Equal(t, fmt.Sprint("stable bytes without slot ", slot), stableOf(t, m.withDamagedSlots(slot)), "vote")
	}
}

// A power cut may destroy every slot that was written and not yet synced. One valid slot must remain,
// also while Open replaces a damaged slot.
func TestMetaKeepsAValidSlotWhenItsWritesAreTorn(t *testing.T) {
	for _, damaged := range [][]int{nil, {0}, {1}} {
		mem := voted(t, "first").withDamagedSlots(damaged...).disk(t)
		var unsynced []int
		var cuts []image
		l := mustOpen(t, Options{Logger: quiet, FS: onWrite(mem, func(op errorfs.Op) error {
			switch op.Kind { // without entries, the log writes only meta
			case errorfs.OpFileWriteAt:
				unsynced = append(unsynced, int(op.Offset/headerBytes))
			case errorfs.OpFileSyncData:
				cuts = append(cuts, imageOf(t, mem).withDamagedSlots(unsynced...))
				unsynced = nil
			}
			return nil
		})})
		must.NoError(t, l.SetStable([]byte("second")))
		mustClose(t, l)
		var got []string
		for _, m := range cuts {
			got = append(got, stableOf(t, m))
		}
		// Open and SetStable each write two slots.
		must.Equal(t, fmt.Sprint("stable bytes after each cut, with damaged slots ", damaged), got, []string{"first", "first", "first", "second"})
	}
}
