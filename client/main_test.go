package client_test

import (
	"testing"

	"github.com/harepost/harepost/test/live"
)

func TestMain(m *testing.M) { live.Main(m) }
