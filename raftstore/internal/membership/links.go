package membership

import (
	"maps"
	"slices"
)

// maxMissedHellos is how many hellos in a row a member may miss before it counts as unreached.
const maxMissedHellos = 3

// A silence counts the hellos that one incarnation of a member has missed in a row.
type silence struct {
	incarnation string // empty if the member has never been met
	missed      int
}

// noteSilences updates the silences after a hello to every member.
func (m *Membership) noteSilences(c *configuration, responded map[string]bool) {
	m.mu.Lock()
	before := m.silences
	m.mu.Unlock()
	silences := map[string]silence{}
	for _, s := range c.servers {
		id := string(s.ID)
		if responded[id] || id == m.identity.NodeID() {
			continue
		}
		k, _ := m.peers.get(id)
		silences[id] = silence{k.IncarnationID, 1}
		if before[id].incarnation == k.IncarnationID {
			silences[id] = silence{k.IncarnationID, before[id].missed + 1}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.silences = silences
}

// unreachedLocked returns the value of Hello.Unreached.
func (m *Membership) unreachedLocked() map[string]string {
	incarnations := map[string]string{}
	for id, s := range m.silences {
		if s.missed >= maxMissedHellos {
			incarnations[id] = s.incarnation
		}
	}
	return incarnations
}

// BrokenLinks returns the pairs of members of which the first has reported that it cannot connect to the
// second. That includes a second that is down, until it has restarted.
func (m *Membership) BrokenLinks() (links [][2]string) {
	me := m.hello()
	for _, from := range m.peers.ids() {
		reporter, _ := m.peers.get(from)
		for _, to := range slices.Sorted(maps.Keys(reporter.unreached)) {
			k, _ := m.peers.get(to)
			if to == me.NodeID {
				k.IncarnationID = me.incarnation().ID
			}
			if incarnation := reporter.unreached[to]; incarnation == "" || incarnation == k.IncarnationID {
				links = append(links, [2]string{from, to})
			}
		}
	}
	return links
}
