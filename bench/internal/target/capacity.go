package target

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
)

// A capacity limits a receiver's request rate. Excess requests fail immediately or wait.
type capacity struct {
	every time.Duration // interval between admitted requests
	how   outcome       // for excess requests; outcomeOK makes them wait

	mu   sync.Mutex
	free clock.Moment // when the next request can be admitted
}

// capacityBurst is how much unused capacity accumulates, since requests do not arrive evenly.
const capacityBurst = 100 * time.Millisecond

// parseCapacity reads 500:503, 500:429 or 500:slow.
func parseCapacity(text string) (*capacity, error) {
	n, excess, _ := strings.Cut(text, ":")
	rate, err := strconv.ParseFloat(n, 64)
	if err != nil || !(rate >= 0.1 && rate <= 1e6) {
		return nil, fmt.Errorf("%q is not a rate from 0.1 to a million", n)
	}
	c := &capacity{every: time.Duration(float64(time.Second) / rate)}
	if excess == "slow" {
		return c, nil
	}
	status, err := parseInt(excess, 400, 599)
	if err != nil {
		return nil, fmt.Errorf("%q is invalid for excess requests: want slow or a status from 400 to 599", excess)
	}
	c.how = outcome(status)
	return c, nil
}

// take returns the outcome of a request and how long it has to wait.
func (c *capacity) take(at clock.Moment) (outcome, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = max(c.free, at-clock.Moment(capacityBurst))
	wait := c.free.Sub(at)
	if wait > 0 && c.how != outcomeOK {
		return c.how, 0
	}
	c.free += clock.Moment(c.every)
	return outcomeOK, min(max(wait, 0), maxDelay)
}
