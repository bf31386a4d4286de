package keyfilter

const (
	blockBytes = 64 // a cache line

	// bytesPerKey is the size of a new bloom, which then mistakes 0.1 % of the absent keys. That
	// becomes 3 % when its keys have doubled.
	bytesPerKey  = 2
	keysPerBlock = blockBytes / bytesPerKey
)

// A bloom is a split block Bloom filter of hashes. A hash sets one bit in each word of one block.
type bloom [][blockBytes / 8]uint64

func newBloom(keys int) bloom { return make(bloom, max(1, (keys+keysPerBlock-1)/keysPerBlock)) }

// locate returns the block of a hash, and a number whose top bits select the bits in it.
func (b bloom) locate(hash uint64) (block *[blockBytes / 8]uint64, bits uint64) {
	return &b[(hash>>32)*uint64(len(b))>>32], hash * 0x9e3779b97f4a7c15
}

func (b bloom) add(hash uint64) {
	block, bits := b.locate(hash)
	for i := range block {
		block[i] |= 1 << (bits >> 58)
		bits <<= 6
	}
}

func (b bloom) mayHave(hash uint64) bool {
	block, bits := b.locate(hash)
	for _, word := range block {
		if word&(1<<(bits>>58)) == 0 {
			return false
		}
		bits <<= 6
	}
	return true
}
