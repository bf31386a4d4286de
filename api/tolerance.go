package api

import (
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/condition"
)

// isUp reports whether a member responds to this node, which must be the leader.
func (st *ClusterStatus) isUp(id string) bool {
	return id == st.Node || slices.ContainsFunc(st.Members, func(m Member) bool { return m.ID == id && m.Reachable })
}

// failureTolerance returns how many voters may fail now, whichever they are. It counts only voters that
// can all connect to each other, because any of them may have to win the next election.
func (st *ClusterStatus) failureTolerance() int {
	var voters int
	var connected []string
	for _, m := range st.Members {
		if !m.Voter {
			continue
		}
		voters++
		isCut := slices.ContainsFunc(connected, func(other string) bool {
			return slices.Contains(st.BrokenLinks, [2]string{m.ID, other}) || slices.Contains(st.BrokenLinks, [2]string{other, m.ID})
		})
		if st.isUp(m.ID) && !isCut {
			connected = append(connected, m.ID)
		}
	}
	return max(len(connected)-(voters/2+1), 0)
}

// reportWeaknesses reports what works now, but would stop the cluster at its next failure.
func reportWeaknesses(survey *condition.Survey, st *ClusterStatus) {
	add := func(kind *condition.Kind, subject condition.Subject, cause string) {
		survey.Add(condition.Condition{Kind: kind, Subject: subject, Cause: cause, Command: condition.Command("cluster status")})
	}
	voters := 0
	for _, to := range st.Members {
		if to.Voter {
			voters++
		}
		for _, link := range st.BrokenLinks {
			if from := link[0]; link[1] == to.ID && st.isUp(from) && st.isUp(to.ID) {
				add(condition.NodeLinkBroken, condition.Subject{Type: condition.OfNode, ID: to.ID, Node: from},
					fmt.Sprintf("Node %s cannot connect to node %s at %s, so the cluster may stop when its leader fails.", from, to.ID, to.Address))
			}
		}
	}
	if voters == 2 {
		add(condition.TwoVoters, condition.Subject{Type: condition.OfServer}, "The cluster has only two voters, so it stops when either of them fails.")
	}
}
