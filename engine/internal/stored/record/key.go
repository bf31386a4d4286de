package record

import "github.com/harepost/harepost/engine/fanout"

// A Prefix is the first byte of a record's key, which tells its kind.
type Prefix byte

const idBytes = len(fanout.ID{})

// Key returns the key, or the start of keys, that consists of p and ids.
func (p Prefix) Key(ids ...fanout.ID) []byte {
	key := append(make([]byte, 0, 2+2*idBytes), byte(p))
	for i := range ids {
		key = append(key, ids[i][:]...)
	}
	return key
}

// Named returns the key that consists of p and a name.
func (p Prefix) Named(name string) []byte {
	return append(append(make([]byte, 0, 64), byte(p)), name...) // usually stays on the stack
}

// Range returns the bounds of the keys that begin with p and ids. upper is exclusive.
func (p Prefix) Range(ids ...fanout.ID) (lower, upper []byte) {
	upper = p.Key(ids...)
	for upper[len(upper)-1] == 0xff {
		upper = upper[:len(upper)-1]
	}
	upper[len(upper)-1]++
	return p.Key(ids...), upper
}
