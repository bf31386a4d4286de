package messages

import (
	"cmp"
	"fmt"
	"sync"

	"github.com/harepost/harepost/engine/fanout"
)

// checkMoved returns fanout.ErrMoved if an application has moved to another server.
func checkMoved(app *fanout.App) error {
	if app.MovedTo == "" {
		return nil
	}
	return fmt.Errorf("%w: send the messages of %s to %s", fanout.ErrMoved, cmp.Or(app.UID, fanout.AppPrefix.Format(app.ID)), app.MovedTo)
}

// AwaitCreations returns when the messages that are being created are durable or refused. Once
// App.MovedTo is stored and this has returned, the application gets no further message.
func (s *Service) AwaitCreations() { s.creations.await() }

// creations tracks the calls that have read an application, and may yet commit a message for it.
type creations struct {
	mu      sync.Mutex
	current *sync.WaitGroup // the calls since the last await
}

// begin registers a call, which must call Done on the result.
func (c *creations) begin() *sync.WaitGroup {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		c.current = new(sync.WaitGroup)
	}
	c.current.Add(1)
	return c.current
}

// await waits for the calls that have begun, without delaying later ones.
func (c *creations) await() {
	next := new(sync.WaitGroup)
	next.Add(1) // so the next await also waits for this one's calls
	defer next.Done()
	c.mu.Lock()
	earlier := c.current
	c.current = next
	c.mu.Unlock()
	if earlier != nil {
		earlier.Wait()
	}
}
