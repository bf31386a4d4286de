package delivery

import "crypto/sha256"

// An OrderHash is the first 16 bytes of an ordering key's SHA-256. A collision would only make two
// keys of an account wait for each other.
type OrderHash [16]byte

// HashOrder returns the hash of an ordering key.
func HashOrder(key string) OrderHash {
	sum := sha256.Sum256([]byte(key))
	return OrderHash(sum[:16])
}
