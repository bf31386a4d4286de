package condition

import (
	"cmp"
	"slices"
)

// linkCauses gives the conditions that one receiver has caused in one account the id of their root.
func linkCauses(list []Condition) {
	type key struct {
		account  uint64
		receiver string
	}
	groups := make(map[key][]*Condition)
	for i := range list {
		if c := &list[i]; c.Receiver != "" && c.Owner() == CompanyOwner {
			k := key{c.Subject.Account, c.Receiver}
			groups[k] = append(groups[k], c)
		}
	}
	for _, group := range groups {
		if len(group) == 1 {
			continue
		}
		id := slices.MinFunc(group, func(x, y *Condition) int {
			return cmp.Or(cmp.Compare(x.distance(), y.distance()), x.Since.Compare(y.Since))
		}).ID()
		for _, c := range group {
			c.causeID = id
		}
	}
}

// distance says how indirectly a condition follows from its receiver's failure.
func (c *Condition) distance() int {
	switch c.Kind {
	case DestinationFailing, EndpointFailing, EndpointBlocked, EndpointDisabled:
		return 0
	case DeadLetters:
		return 2
	}
	return 1
}
