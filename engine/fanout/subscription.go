package fanout

import (
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/provider"
)

// WildcardSuffix ends a wildcard: an entry of Endpoint.EventTypes that selects a group of event types.
// So order.* selects order.paid and order.item.added, but neither order nor orders.paid.
const WildcardSuffix = ".*"

// IsWildcard reports whether an entry of Endpoint.EventTypes is a wildcard.
func IsWildcard(entry string) bool {
	return len(entry) > len(WildcardSuffix) && strings.HasSuffix(entry, WildcardSuffix)
}

// Selects reports whether an entry of Endpoint.EventTypes is an event type's name, or a wildcard for it.
func Selects(entry, eventType string) bool {
	if !IsWildcard(entry) {
		return entry == eventType
	}
	return len(eventType) >= len(entry) && strings.HasPrefix(eventType, entry[:len(entry)-1])
}

// Subscribes reports whether a message passes the endpoint's filters.
func (e *Endpoint) Subscribes(eventType string, channels []string) bool {
	if len(e.EventTypes) > 0 && !e.HasChosen(eventType) {
		return false
	}
	return len(e.Channels) == 0 || slices.ContainsFunc(channels, func(c string) bool {
		return slices.Contains(e.Channels, c)
	})
}

// HasChosen reports whether one of the endpoint's EventTypes selects an event type.
func (e *Endpoint) HasChosen(eventType string) bool {
	if e.OfInbox && eventType == provider.BatchType { // any of its items may be wanted
		return true
	}
	if e.HasWildcard && slices.ContainsFunc(e.EventTypes, func(entry string) bool { return Selects(entry, eventType) }) {
		return true
	}
	for !slices.Contains(e.EventTypes, eventType) {
		if !e.OfInbox {
			return false
		}
		dot := strings.LastIndexByte(eventType, '.')
		if dot < 0 {
			return false
		}
		eventType = eventType[:dot]
	}
	return true
}

// ExactTypes returns all event types that the endpoint receives, for a search in an index by type.
// It returns nil if they cannot be listed, and the caller must then read the messages of every type.
func (e *Endpoint) ExactTypes() []string {
	if e.OfInbox || e.HasWildcard {
		return nil
	}
	return e.EventTypes
}
