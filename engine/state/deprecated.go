package state

// QueuePage is like QueuedTo for all URLs, but returns only the positions.
//
// Deprecated: use [State.QueuedTo].
func (s *State) QueuePage(l Lane, from Position, limit int) (page []Position, more bool, err error) {
	queued, _, more, err := s.QueuedTo(l, 0, from, limit)
	for _, q := range queued {
		page = append(page, q.Position)
	}
	return page, more, err
}

// MostJobs is the old name of MaxJobs.
//
// Deprecated: use [MaxJobs].
const MostJobs = MaxJobs
