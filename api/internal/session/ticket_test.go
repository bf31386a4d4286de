package session

import (
	"bytes"
	"crypto/sha256"
	"testing"
	"time"
)

var (
	testKey = []byte("hp_live_0123456789")
	start   = time.Unix(1_800_000_000, 0)
)

func testHash(KeyRef) (Hash, bool) { return sha256.Sum256(testKey), true }

func TestTicketOpensUntilItExpires(t *testing.T) {
	ticket := []byte(Seal(KeyRef{1, 2}, testKey, start))
	if key := Open(ticket, start.Add(Lifetime-time.Second), testHash); !bytes.Equal(key, testKey) {
		t.Errorf("before the expiry: %q", key)
	}
	if key := Open(ticket, start.Add(Lifetime), testHash); key != nil {
		t.Errorf("at the expiry: %q", key)
	}
}

func TestTicketCannotBeReadOrChanged(t *testing.T) {
	raw, err := encoding.DecodeString(Seal(KeyRef{1, 2}, testKey, start))
	if hash := sha256.Sum256(testKey); err != nil || bytes.Contains(raw, testKey[:8]) || bytes.Contains(raw, hash[:8]) {
		t.Fatalf("the ticket is %q, error %v", raw, err)
	}
	for i := range raw {
		changed := bytes.Clone(raw)
		changed[i]++
		for _, b := range [][]byte{changed, raw[:i]} {
			if Open(encoding.AppendEncode(nil, b), start, testHash) != nil {
				t.Errorf("a ticket that is changed or cut at byte %d opens", i)
			}
		}
	}
}

// A backup has the hashes of API keys.
func TestTicketMadeFromHashAloneIsRefused(t *testing.T) {
	raw, _ := encoding.DecodeString(Seal(KeyRef{1, 2}, testKey, start))
	header, hash := raw[:headerBytes], sha256.Sum256(testKey)
	made := newCipher(hash, header).Seal(header, nil, hash[:], nil)
	if Open(encoding.AppendEncode(nil, made), start, testHash) != nil {
		t.Error("the ticket opens")
	}
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte(Seal(KeyRef{}, testKey, start)))
	f.Fuzz(func(t *testing.T, ticket []byte) {
		if key := Open(ticket, start, testHash); key != nil && !bytes.Equal(key, testKey) {
			t.Errorf("key %q", key)
		}
	})
}
