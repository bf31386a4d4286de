package engine

// sharedSpace implements core.Space with the disk's monitor and the quota.
type sharedSpace struct{ *Engine }

func (s sharedSpace) IsShort() bool        { return s.space.IsShort() }
func (s sharedSpace) IsFull() bool         { return s.space.IsShort() || s.quota.IsFull() }
func (s sharedSpace) ChargeDisk(bytes int) { s.space.Charge(bytes) }
func (s sharedSpace) MaxCommandBytes() int { return s.log.MaxCommandBytes() }

func (s sharedSpace) Charge(bytes int) {
	s.space.Charge(bytes)
	s.quota.Charge(bytes)
}
