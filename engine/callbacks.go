package engine

import "github.com/harepost/harepost/engine/delivery"

// A Callback describes the deliveries that report the attempts of a send.
type Callback = delivery.Callback
