package space

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
)

// MinLimitBytes is the smallest limit on the data's size. The log needs that much.
const MinLimitBytes = 64 << 20

// A limit may take serverShare of the space beyond the fixed reserve. The data overshoots its limit, compactions
// and backups hold files twice, and a backlog needs its reserve. A node holds two states while it receives a snapshot.
const serverShare, nodeShare = 0.7, 0.4

// A filler is a kind of thing that fills a disk.
type filler uint8

const (
	byHistory filler = iota
	byDeadLetters
	byBacklog
	byOthers
)

func (r *report) bytesOf(f filler) int64 {
	switch f {
	case byHistory:
		return r.sizes.History()
	case byDeadLetters:
		return r.sizes.Dead
	case byBacklog: // with the free space that is kept for it
		return max(r.sizes.Pending+r.FreeBytes-r.reserveBytes-min(r.spareBytes, r.FreeBytes), r.sizes.Pending)
	}
	return r.TotalBytes - r.FreeBytes - r.DataBytes
}

// largest returns what takes most of the disk.
func (r *report) largest() (largest filler) {
	for f := range byOthers + 1 {
		if r.bytesOf(f) > r.bytesOf(largest) {
			largest = f
		}
	}
	return largest
}

// fittingLimit returns the highest limit that the disk has room for, or 0 if it has room for none.
func (r *report) fittingLimit() int64 {
	share := serverShare
	if r.inCluster {
		share = nodeShare
	}
	limit := int64(share * float64(r.DataBytes+r.FreeBytes-r.reserveBytes))
	if limit < MinLimitBytes {
		return 0
	}
	return limit
}

// withAdvice returns a condition of the disk, with the advice for what fills it.
func (r *report) withAdvice(k *condition.Kind, f filler, cause string) condition.Condition {
	c := condition.Condition{Kind: k, Cause: cause}
	// This much more would end the refusal and the warning.
	missing := max(r.TotalBytes/lowPart+r.reserveBytes/4-min(r.spareBytes, r.FreeBytes), int64((1-nearShare)*float64(r.TotalBytes))-r.FreeBytes)
	if r.inCluster {
		missing = max(missing, r.stateBytes-min(r.spareBytes, r.FreeBytes))
	}
	enlarge := "give the server more disk space"
	if missing > 0 {
		enlarge = "add at least " + phrase.Bytes(missing+missing/4) + " to the disk"
	}
	limit := r.fittingLimit()
	switch {
	case r.bytesOf(f) <= 0: // nothing is measured yet
	case f == byHistory && limit > 0 && (r.LimitBytes == 0 || limit < r.LimitBytes):
		c.Advice = fmt.Sprintf("Finished deliveries and messages take %s. Restart the server with --max-data-bytes %s, which deletes the oldest of them early, or %s.",
			phrase.Bytes(r.sizes.History()), sizeValue(limit), enlarge)
	case f == byHistory:
		c.Advice = fmt.Sprintf("Finished deliveries and messages take %s. Shorten their retention, or %s.", phrase.Bytes(r.sizes.History()), enlarge)
	case f == byOthers:
		c.Advice = fmt.Sprintf("Other files take %s of the disk, and the server's data %s. Delete some of those files, or %s.",
			phrase.Bytes(r.bytesOf(byOthers)), phrase.Bytes(r.DataBytes), enlarge)
	default:
		c.Advice, c.Command = r.adviseRemoval(f, enlarge)
	}
	return c
}

// withoutSnapshotRoom returns the condition of a node that could not receive a snapshot.
func (r *report) withoutSnapshotRoom() condition.Condition {
	return r.withAdvice(condition.StorageLow, r.largest(), fmt.Sprintf(
		"This node has %s to spare, but it needs %s for a second copy of its data, to catch up after an outage.",
		phrase.Bytes(r.spareBytes), phrase.Bytes(r.stateBytes)))
}

// withLimitAdvice returns a condition of the data's limit, with the advice for what fills that.
func (r *report) withLimitAdvice(k *condition.Kind, cause string) condition.Condition {
	c := condition.Condition{Kind: k, Cause: cause}
	raise := "give the server a larger disk and a higher --max-data-bytes"
	if limit := r.fittingLimit(); limit > r.LimitBytes+r.LimitBytes/4 {
		raise = "restart the server with --max-data-bytes " + sizeValue(limit)
	}
	switch z := &r.sizes; {
	case z.Pending > max(z.Dead, z.History()):
		c.Advice, c.Command = r.adviseRemoval(byBacklog, raise)
	case z.Dead > 0 && (z.Dead > z.History() || r.deletesDeadLetters()):
		c.Advice, c.Command = r.adviseRemoval(byDeadLetters, raise)
	default:
		c.Advice = "Wait until the oldest history is deleted, or " + raise + "."
	}
	return c
}

// adviseRemoval returns the advice for dead letters or a backlog, which only a person can remove.
func (r *report) adviseRemoval(f filler, otherwise string) (advice, command string) {
	if f == byDeadLetters {
		return fmt.Sprintf("Dead letters take %s. Replay or purge them, or %s.", phrase.Bytes(r.sizes.Dead), otherwise), condition.Command("dead-letters purge --help")
	}
	return fmt.Sprintf("Pending deliveries take %s, and need over twice that space while they finish. Repair their receivers or cancel them, or %s.",
		phrase.Bytes(r.sizes.Pending), otherwise), condition.Command("destinations list")
}

// sizeValue rounds a size down to a value for a flag.
func sizeValue(bytes int64) string {
	if bytes >= 10<<30 {
		return fmt.Sprint(bytes>>30, "GiB")
	}
	return fmt.Sprint(bytes>>20, "MiB")
}

// durationValue rounds a duration down to a value for a flag.
func durationValue(d time.Duration) string {
	switch {
	case d >= 2*time.Hour:
		return fmt.Sprint(int(d.Hours()), "h")
	case d >= 2*time.Minute:
		return fmt.Sprint(int(d.Minutes()), "m")
	}
	return fmt.Sprint(max(int(d.Seconds()), 1), "s")
}
