package scheduler

// A holder is one level on the way from all attempts to one URL's.
type holder struct {
	level holderLevel
	band  band
	ref   uint32 // of the account, group, lane or URL
}

type holderLevel uint8

const (
	heldByAll holderLevel = iota
	heldByBand
	heldByAccount
	heldByGroup
	heldByLane
	heldByURL
)

// A hold is one attempt's use of a payload.
type hold struct {
	holders [5]holder // all, the band, the account, the group or else the lane, the URL
	payload ID
	bytes   int64
}

// holdOf returns the hold that an attempt of the URL would have.
func holdOf(r urlRef, u *url, l *lane, c *Claim) hold {
	b := u.band
	owner := holder{heldByLane, b, uint32(u.lane)}
	if l.group != 0 {
		owner = holder{heldByGroup, b, uint32(l.group)}
	}
	return hold{
		holders: [...]holder{{}, {heldByBand, b, 0}, {heldByAccount, b, uint32(l.account)}, owner, {heldByURL, b, uint32(r)}},
		payload: c.Payload, bytes: c.Bytes,
	}
}

// inBand returns h with the holders of another band.
func (h hold) inBand(b band) hold {
	for level := 1; level < len(h.holders); level++ {
		h.holders[level].band = b
	}
	return h
}

// A payloadLedger bounds the bytes of the payloads that attempts hold. Each holder counts a payload
// once, however many of its attempts share it.
//
// The bands divide the bytes like the slots. Below them, a holder may take three quarters of what
// the others leave free at the level above, as in shareOfFree. A holder with any space left may take
// a payload of any size, so a large one is neither stuck nor overtaken by smaller ones for ever.
type payloadLedger struct {
	limit int64
	bytes int64 // held by all; Stats reads it for every attempt, so it is no lookup
	held  map[holder]int64
	users map[payloadUse]int32 // attempts
	holds map[itemRef]hold
}

type payloadUse struct {
	holder
	payload ID
}

func newPayloadLedger(limit int64) payloadLedger {
	return payloadLedger{limit, 0, make(map[holder]int64), make(map[payloadUse]int32), make(map[itemRef]hold)}
}

// fits reports whether every holder of h has space, or has the payload already.
func (p *payloadLedger) fits(h *hold) bool {
	var free int64
	for _, by := range h.holders {
		held := p.held[by]
		if held == 0 {
			break // nor do the holders below it hold anything
		}
		switch by.level {
		case heldByAll:
			free = p.limit - held
		case heldByBand:
			free = min(free, by.band.partOf(p.limit)-held)
		default:
			free -= (free + held) / (shareOfFree + 1)
		}
		if free <= 0 && p.users[payloadUse{by, h.payload}] == 0 {
			return false
		}
	}
	return true
}

// take gives the item a hold.
func (p *payloadLedger) take(i itemRef, h *hold) {
	p.holds[i] = *h
	for _, by := range h.holders {
		use := payloadUse{by, h.payload}
		p.users[use]++
		if p.users[use] == 1 {
			p.held[by] += h.bytes
		}
	}
	p.bytes = p.held[holder{}]
}

// moveTo moves the item's hold to a band if it fits there, and reports whether it did.
func (p *payloadLedger) moveTo(i itemRef, b band) bool {
	old := p.holds[i]
	moved := old.inBand(b)
	p.release(i)
	if !p.fits(&moved) {
		p.take(i, &old)
		return false
	}
	p.take(i, &moved)
	return true
}

// release ends the item's hold.
func (p *payloadLedger) release(i itemRef) {
	h := p.holds[i]
	delete(p.holds, i)
	for _, by := range h.holders {
		use := payloadUse{by, h.payload}
		p.users[use]--
		if p.users[use] > 0 {
			continue
		}
		delete(p.users, use)
		if p.held[by] -= h.bytes; p.held[by] == 0 {
			delete(p.held, by)
		}
	}
	p.bytes = p.held[holder{}]
}
