package transport

import (
	"crypto/tls"
	"slices"
)

// By default, crypto/tls sends a P-384 key share beside the post-quantum one. A host that chooses ML-KEM
// throws that key away, which has cost a fifth of a new connection. So such a host is next offered only
// the post-quantum groups and P-384, for which crypto/tls makes the post-quantum share alone. No weaker
// group is preferred by that: a host that has lost ML-KEM asks for P-384, or gets the usual offer.

// postQuantumGroups are the key exchanges with ML-KEM that crypto/tls offers by default.
var postQuantumGroups = []tls.CurveID{tls.X25519MLKEM768, tls.SecP256r1MLKEM768, tls.SecP384r1MLKEM1024}

// postQuantumOffer is the offer to a host that has chosen one of them.
var postQuantumOffer = append(slices.Clip(postQuantumGroups), tls.CurveP384)

// noteGroup remembers whether the last handshake with d has used ML-KEM. group is 0 if it has failed.
func (h *handshaker) noteGroup(d destination, group tls.CurveID) {
	if isUsed := slices.Contains(postQuantumGroups, group); h.usesMLKEM.get(d) != isUsed {
		h.usesMLKEM.change(d, func(bool) bool { return isUsed })
	}
}
