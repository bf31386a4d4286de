package job

import "github.com/harepost/harepost/engine/delivery"

// A Request is a bulk operation that is not stored, and whose caller waits for the result.
type Request struct {
	Kind   Kind // Replay, Cancel or Purge
	Filter delivery.Filter
	IDs    []delivery.ID // unless nil, the only deliveries to examine
	After  delivery.ID   // the cursor that the previous request has returned; zero at the start
	Limit  int           // of the deliveries to change; at least 1

	// Match narrows the filter, unless it is nil. It runs on another goroutine, possibly after an
	// interrupted call has returned, and must not block.
	Match func(*delivery.Delivery) bool
}
