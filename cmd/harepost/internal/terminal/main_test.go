package terminal

import (
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdtest"
)

func TestMain(m *testing.M) { cmdtest.Main(m) }
