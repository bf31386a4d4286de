package membership

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	peersName    = "peers.json"
	peersVersion = 1

	// maxPeers bounds the number of peer records. A raft cluster usually has fewer than ten nodes.
	maxPeers = 64
)

// A peer is this node's record of a trusted node. The exported fields are durable. A new
// incarnation is saved before its hello gets a response; Floor and the addresses are saved
// periodically.
type peer struct {
	Directory     string `json:"directory"`
	Since         uint64 `json:"since"` // see Record.Since
	Incarnation   uint64 `json:"incarnation"`
	IncarnationID string `json:"life"`
	Floor         uint64 `json:"floor"` // a committed index that its log held
	Address       string `json:"address"`
	API           string `json:"api,omitempty"`

	admitted  bool      // verified since this node started
	unsaved   bool      // its incarnation is not on disk yet, so Admit refuses it
	version   string    // its program's version
	zoneRules string    // see Hello.ZoneRules
	protocol  int       // see Hello.Commands
	unfit     string    // why it should not lead; empty if it may
	last      uint64    // the last log index that it reported
	heard     time.Time // time of its last hello or AppendEntries response
	answered  time.Time // time of its last AppendEntries response

	unreached map[string]string // see Hello.Unreached; replaced, and never changed
}

// peers holds the peer records, stored in DIR/cluster/peers.json. Losing the file only loses the
// ability to detect a node that restarts with an old directory.
type peers struct {
	fs   vfs.FS
	path string

	saving sync.Mutex // held across a write

	mu    sync.Mutex // guards the fields below; never held across a write
	known map[string]*peer
	dirty bool // a durable field has changed since the last save
}

func openPeers(fs vfs.FS, dir string) (*peers, error) {
	p := &peers{fs: fs, path: fs.PathJoin(dir, ClusterDir, peersName), known: map[string]*peer{}}
	if _, err := readChecked(fs, p.path, peersVersion, &p.known); err != nil {
		return nil, fmt.Errorf("%w\nThe file detects nodes that start with an old copy of their directory. If no directory was restored from a copy, remove the file and start again", err)
	}
	if len(p.known) > maxPeers {
		return nil, fmt.Errorf("%w: %s has %d nodes", ErrDamaged, p.path, len(p.known))
	}
	for id, known := range p.known {
		if known == nil {
			return nil, fmt.Errorf("%w: %s has an empty record for node %q", ErrDamaged, p.path, id)
		}
	}
	return p, nil
}

// save writes the records if they have changed.
func (p *peers) save() error {
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	if !p.dirty {
		p.mu.Unlock()
		return nil
	}
	p.dirty = false
	known := make(map[string]peer, len(p.known))
	for id, k := range p.known {
		known[id] = *k
	}
	p.mu.Unlock()
	err := writeChecked(p.fs, p.path, peersVersion, known)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.dirty = true
		return err
	}
	for id, saved := range known {
		if k := p.known[id]; k != nil && k.IncarnationID == saved.IncarnationID {
			k.unsaved = false
		}
	}
	return nil
}

// get returns a copy.
func (p *peers) get(id string) (peer, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if k := p.known[id]; k != nil {
		return *k, true
	}
	return peer{}, false
}

// trust records a verified hello. It saves a new incarnation before it returns. If saving fails,
// the next call retries.
func (p *peers) trust(h *Hello, now time.Time) error {
	p.mu.Lock()
	k := p.known[h.NodeID]
	if k == nil {
		if len(p.known) >= maxPeers {
			p.mu.Unlock()
			return fmt.Errorf("raftstore: the limit of %d known peers is reached", maxPeers)
		}
		k = &peer{}
		p.known[h.NodeID] = k
	}
	incarnation := h.incarnation()
	restarted := k.IncarnationID != incarnation.ID
	fresh := restarted || k.Since != h.Since
	if k.Directory != h.Directory {
		*k = peer{Directory: h.Directory}
	}
	if fresh || k.Address != h.Address || k.API != h.API {
		p.dirty = true
	}
	k.Since, k.Incarnation, k.IncarnationID, k.Address, k.API = h.Since, incarnation.Number, incarnation.ID, h.Address, h.API
	k.admitted, k.version, k.protocol, k.unfit, k.heard = true, h.Version, h.Commands, h.Unfit, now
	k.zoneRules, k.unreached, k.last = h.ZoneRules, h.Unreached, max(k.last, h.LastIndex)
	if fresh {
		k.last = h.LastIndex
	}
	k.unsaved = k.unsaved || restarted // a new Since must not interrupt replication to a joining node
	for id, other := range p.known {   // admit one node per address; see checkAddress
		if id != h.NodeID && other.Address == h.Address {
			other.admitted = false
		}
	}
	due := fresh || k.unsaved
	p.mu.Unlock()
	if due {
		return p.save()
	}
	return nil
}

// An Acknowledgement summarizes a peer's response to AppendEntries.
type Acknowledgement struct {
	LastLog uint64 // the peer's last index; entries after Match may conflict with the leader's
	// Match is the highest index at which the peer's log is known to match this node's, or 0 if the
	// response does not show it.
	Match     uint64
	Committed uint64 // the leader's commit index
}

// observe records an acknowledgement. Only committed entries raise Floor, because a peer may
// legitimately drop others.
func (p *peers) observe(id string, a Acknowledgement, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := p.known[id]
	if k == nil || !k.admitted {
		return
	}
	k.last, k.heard, k.answered = a.LastLog, now, now
	if floor := min(a.Match, a.Committed, a.LastLog); floor > k.Floor {
		k.Floor, p.dirty = floor, true
	}
}

// keep deletes the records for which stays returns false.
func (p *peers) keep(stays func(id string, k *peer) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.known)
	maps.DeleteFunc(p.known, func(id string, k *peer) bool { return !stays(id, k) })
	p.dirty = p.dirty || len(p.known) < n
}

// addresses returns the recorded addresses by node id.
func (p *peers) addresses() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := make(map[string]string, len(p.known))
	for id, k := range p.known {
		if k.Address != "" {
			a[id] = k.Address
		}
	}
	return a
}

func (p *peers) ids() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.known))
}

// PeerFloors returns, by node id, a committed index that each peer is known to have held. dir is
// the data directory of a stopped node.
func PeerFloors(fs vfs.FS, dir string) (map[string]uint64, error) {
	p, err := openPeers(fs, dir)
	if err != nil {
		return nil, err
	}
	floors := make(map[string]uint64, len(p.known))
	for id, k := range p.known {
		floors[id] = k.Floor
	}
	return floors, nil
}

// ForgetPeers deletes all peer records in the data directory of a stopped node.
func ForgetPeers(fs vfs.FS, dir string) error {
	p, err := openPeers(fs, dir)
	if err != nil {
		return err
	}
	p.keep(func(string, *peer) bool { return false })
	return p.save()
}
