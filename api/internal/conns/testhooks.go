package conns

import "time"

// This file lets the tests of package api observe and step the Tracker of a complete server.

// Stats is a snapshot of a Tracker.
type Stats struct {
	Open, Idle, Spare               int    // connections; Idle ones are past their grace period
	BodyBytes, ResponseBytes        int64  // reserved
	ResponseWaiters                 int    // requests waiting for the response budget
	Refused, RefusedBodies, Stalled uint64 // totals, as in the metrics
}

// Stats returns the current state. It visits every connection.
func (tr *Tracker) Stats() Stats {
	s := Stats{
		BodyBytes: tr.bodies.bytes(), ResponseBytes: tr.responses.bytes(),
		Refused: tr.refused.Get(), RefusedBodies: tr.bodies.refused.Get(), Stalled: tr.responses.disconnected.Get(),
	}
	for _, c := range tr.appendOpen(nil) {
		s.Open++
		if c.spare {
			s.Spare++
		}
		if c.idleFrom.Load() <= int64(time.Since(epoch)) {
			s.Idle++
		}
	}
	tr.responses.mu.Lock()
	defer tr.responses.mu.Unlock()
	for _, queue := range tr.responses.queues {
		s.ResponseWaiters += queue.Len()
	}
	return s
}

// SetResponseTimeouts overrides responseWait and responseStall.
func (tr *Tracker) SetResponseTimeouts(wait, stall time.Duration) {
	tr.responses.mu.Lock()
	defer tr.responses.mu.Unlock()
	tr.responses.wait, tr.responses.stall = wait, stall
}

// AdvanceIdle makes every connection that is not busy look idle for d longer.
func (tr *Tracker) AdvanceIdle(d time.Duration) {
	for _, c := range tr.appendOpen(nil) {
		if from := c.idleFrom.Load(); from != connBusy && from != connDisplaced {
			c.idleFrom.CompareAndSwap(from, from-int64(d))
		}
	}
}

// DisconnectOneStalled checks for stalled clients with the clock advanced by d. It stops at the
// first one and reports whether there was one.
func (tr *Tracker) DisconnectOneStalled(d time.Duration) bool {
	for _, c := range tr.appendOpen(nil) {
		c.disconnectIfStalled(int64(time.Since(epoch) + d))
		if c.response.stalled.Load() {
			return true
		}
	}
	return false
}
