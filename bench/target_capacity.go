package bench

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A capacity limits a receiver's request rate. Excess requests fail immediately or wait.
type capacity struct {
	every time.Duration // interval between admitted requests
	how   manner        // for excess requests; outcomeOK makes them wait

	mu   sync.Mutex
	free moment // when the next request can be admitted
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
	status, err := wholeWithin(excess, 400, 599)
	if err != nil {
		return nil, fmt.Errorf("%q is invalid for excess requests: want slow or a status from 400 to 599", excess)
	}
	c.how = manner(status)
	return c, nil
}

// take returns the outcome of a request and how long it has to wait.
func (c *capacity) take(at moment) (manner, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = max(c.free, at-moment(capacityBurst))
	wait := c.free.sub(at)
	if wait > 0 && c.how != mannerWell {
		return c.how, 0
	}
	c.free += moment(c.every)
	return mannerWell, min(max(wait, 0), longestDelay)
}
