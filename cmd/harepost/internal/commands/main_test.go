package commands

import (
	"testing"

	"github.com/harepost/harepost/internal/harness/cmdtest"
)

func TestMain(m *testing.M) { cmdtest.Main(m) }
