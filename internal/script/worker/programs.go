package worker

import (
	"crypto/sha256"

	"github.com/klauspost/compress/s2"
	"modernc.org/libc"

	"github.com/harepost/harepost/internal/script/worker/globals"
)

// maxProgramsBytes bounds the compiled code that a child keeps: 2,000 scripts of about 3 KiB.
const maxProgramsBytes = 10 << 20

// A program is compiled code. Compiling runs none of it, so endpoints with the same code share it.
type program struct {
	extras   globals.Set
	bytecode []byte
}

// programs keeps programs by the hash of their code. They are compressed, because bytecode repeats the
// source for each enclosing function, and outside Go's heap, which would grow by a multiple of them.
type programs struct {
	tls    *libc.TLS
	byHash map[[sha256.Size]byte]keptProgram
	bytes  int
}

type keptProgram struct {
	extras globals.Set
	block  uintptr
	length int
}

// cost includes the entry in the map.
func (k keptProgram) cost() int { return int(libc.UsableSize(k.block)) + 512 }

func (ps *programs) get(hash [sha256.Size]byte) (p program, found bool) {
	k, found := ps.byHash[hash]
	if !found {
		return p, false
	}
	bytecode, _ := s2.Decode(nil, libc.GoBytes(k.block, k.length)) // add has encoded it
	return program{k.extras, bytecode}, true
}

// add keeps a copy of a new program. It drops random ones for that: if endpoints take turns, the least
// recently used one is the next.
func (ps *programs) add(hash [sha256.Size]byte, p program) {
	if ps.byHash == nil {
		ps.tls, ps.byHash = libc.NewTLS(), make(map[[sha256.Size]byte]keptProgram)
	}
	packed := s2.Encode(nil, p.bytecode) //lint:ignore SA1019 the log needs S2 anyway
	k := keptProgram{p.extras, allocate(libc.Xmalloc, ps.tls, len(packed)), len(packed)}
	if k.block == 0 {
		return
	}
	copy(libc.GoBytes(k.block, k.length), packed)
	ps.bytes += k.cost()
	for oldHash, old := range ps.byHash {
		if ps.bytes <= maxProgramsBytes {
			break
		}
		ps.bytes -= old.cost()
		libc.Xfree(ps.tls, old.block)
		delete(ps.byHash, oldHash)
	}
	ps.byHash[hash] = k
}

// allocate calls malloc, whose type of sizes depends on the system.
func allocate[Size ~uint32 | ~uint64](malloc func(*libc.TLS, Size) uintptr, tls *libc.TLS, bytes int) uintptr {
	return malloc(tls, Size(bytes))
}
