package keyfilter

const (
	blockBytes = 64 // a cache line
	blockWords = blockBytes / 8

	// keysPerBlock is the load of a new bloom while memory is plenty.
	keysPerBlock = 32
)

// bitsPerKey are the sizes of a new bloom, from plenty of memory to little. The first mistakes 0.1 % of the
// absent keys, and the last 17 %.
var bitsPerKey = [...]int{blockBytes * 8 / keysPerBlock, 10, 7, 5, 4}

// A bloom is a split block Bloom filter of hashes. A hash sets one bit in each word of one block. With few
// bits for a key, that would fill the block, so it then sets one in each pair of words.
type bloom struct {
	blocks [][blockWords]uint64
	bits   int // for each key, when it was new
	stride int // words for each bit of a hash: 1 or 2
}

func blocksFor(keys, bits int) int { return max(1, (keys*bits+blockBytes*8-1)/(blockBytes*8)) }

func newBloom(keys, bits int) *bloom {
	b := &bloom{blocks: make([][blockWords]uint64, blocksFor(keys, bits)), bits: bits, stride: 1}
	if bits < blockWords {
		b.stride = 2
	}
	return b
}

// locate returns the block of a hash, and a number whose top bits select the bits in it.
func (b *bloom) locate(hash uint64) (block *[blockWords]uint64, bits uint64) {
	return &b.blocks[(hash>>32)*uint64(len(b.blocks))>>32], hash * 0x9e3779b97f4a7c15
}

// word returns the word that a hash uses among those of one stride, which begins at first.
func (b *bloom) word(hash uint64, first int) int { return first + int(hash>>first)&(b.stride-1) }

func (b *bloom) add(hash uint64) {
	block, bits := b.locate(hash)
	for i := 0; i < blockWords; i += b.stride {
		block[b.word(hash, i)] |= 1 << (bits >> 58)
		bits <<= 6
	}
}

func (b *bloom) mayHave(hash uint64) bool {
	block, bits := b.locate(hash)
	for i := 0; i < blockWords; i += b.stride {
		if block[b.word(hash, i)]&(1<<(bits>>58)) == 0 {
			return false
		}
		bits <<= 6
	}
	return true
}
