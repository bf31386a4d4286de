package engine

import (
	"github.com/harepost/harepost/engine/internal/operations/receivers"
)

// Types that the methods of [Engine.Receivers] take or return.
type (
	SecretChange = receivers.SecretChange
	Certificate  = receivers.Certificate
)
