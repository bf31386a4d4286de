package state

import (
	"errors"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

func TestMetaOfALaterReleaseNamesThatRelease(t *testing.T) {
	t.Parallel()
	row := meta{stamp: protocol.Stamp{Version: protocol.Newest + 1, Release: "9.1.0"}}.append(nil)
	for _, version := range []byte{stampedMetaVersion, stampedMetaVersion + 3} {
		row[0] = version
		if _, err := decodeMeta(row); !errors.Is(err, ErrNewer) || !strings.Contains(err.Error(), "harepost 9.1.0") {
			t.Errorf("version %d: %v", version, err)
		}
	}
}

func TestMetaWithoutAStampIsThatOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	if row := (meta{applied: 7}).append(nil); row[0] != 3 {
		t.Errorf("version %d, which release 0.2.0 cannot read", row[0])
	}
}
