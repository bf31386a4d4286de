package engine

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestApplicationsRaiseTheRequiredProtocol(t *testing.T) {
	t.Parallel()
	s := &shop{t: t, opts: testOptions(t, vfs.NewMem())}
	s.e = openEngine(t, s.opts)
	before := s.e.RequiredProtocol()
	s.addApp()
	s.restart()
	if after := s.e.RequiredProtocol(); before != 1 || after != 4 {
		t.Errorf("protocol %d without an application and %d with one, want 1 and 4", before, after)
	}
}
