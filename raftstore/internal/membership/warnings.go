package membership

import "sync"

// A warningFilter suppresses a warning that repeats the previous warning on the same subject.
type warningFilter struct {
	mu   sync.Mutex
	last map[string]string // by subject; at most maxPeers
}

// isNew records a warning and reports whether it should be logged.
func (w *warningFilter) isNew(subject, message string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last[subject] == message {
		return false
	}
	if w.last == nil || len(w.last) >= maxPeers {
		w.last = map[string]string{}
	}
	w.last[subject] = message
	return true
}

// forget makes the next warning on subject count as new.
func (w *warningFilter) forget(subject string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.last, subject)
}
