package svix

import (
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestKillDuringFanOutLosesNothing(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {svixuser.EncryptionFlag(t)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startProcess(t, filepath.Join(t.TempDir(), "data"), append(flags, svixuser.Retries("200ms,200ms,200ms"))...)
			org := svixuser.DefaultOrg(t, s.Address)
			l := newLoad(org)
			for round := range 3 {
				l.receivers[1].Respond(200, 200, 500, 200)
				l.interrupt(s.Kill)
				run(t, "check", s.DataDir)
				must.NoError(t, s.Start(cmdtest.Context(t)))
				if round == 1 { // the last recovery then needs both the stored state and the log
					must.NoError(t, s.Stop(cmdtest.Context(t)))
					must.NoError(t, s.Start(cmdtest.Context(t)))
				}
			}
			l.check()
			org.Settle()
			must.NoError(t, s.Stop(cmdtest.Context(t)))
			run(t, "check", s.DataDir)
		})
	}
}
