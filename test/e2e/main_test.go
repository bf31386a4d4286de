package e2e

import (
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestMain(m *testing.M) { cmdtest.MainLong(m) }

// The exit statuses, as `harepost help exit-status` lists them.
const (
	exitOK            = 0
	exitFailed        = 1
	exitUsage         = 2
	exitStorageFailed = 3
	exitRefused       = 4
	exitTemporary     = 5
	exitUndelivered   = 6
	exitStillPending  = 7
	exitNotFound      = 8
	exitConflict      = 9
	exitNotAllowed    = 10
	exitExpelled      = 11
)

// Names in and beside a data directory.
const (
	walDir          = "wal"
	stateDir        = "state"
	devAccountFile  = "dev-account.json"
	restoringSuffix = ".restoring"
)

// minDataBytes is the smallest limit that --max-data-bytes accepts.
const minDataBytes = 64 << 20
