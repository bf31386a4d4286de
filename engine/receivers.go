package engine

import "github.com/harepost/harepost/engine/internal/receivers"

// Receivers manages stored credentials and signature formats, previews scripts and filters, and shows
// the order of an endpoint. It serves the API.
type Receivers = receivers.Service

// Types that the methods of Receivers take or return.
type (
	SecretChange = receivers.SecretChange
	Certificate  = receivers.Certificate
)

// Receivers returns the engine's Receivers.
func (e *Engine) Receivers() *Receivers { return e.receivers }
