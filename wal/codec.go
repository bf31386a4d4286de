package wal

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"
)

// A codec is the encoding of a frame's payload. Values 2 and 3 are reserved for zstd without and
// with a dictionary; this version rejects them.
type codec uint8

const (
	codecRaw codec = 0
	codecS2  codec = 1
)

// Compression selects how new frames are stored. Readers accept all encodings.
type Compression uint8

const (
	// CompressionDefault is CompressionS2.
	CompressionDefault Compression = iota
	// CompressionS2 compresses a frame with s2, unless it is below 256 bytes or s2 saves less than
	// a tenth. Frames of 100 JSON entries of about 430 bytes shrink to 0.32 of their size. Per
	// entry, encoding takes 0.32 µs instead of 0.07, and decoding 0.11 instead of 0.07
	// (BenchmarkFrame, BenchmarkDecode, 2-core AMD EPYC). At 40,000 entries/s, 1% of a core saves
	// two thirds of the bytes written.
	CompressionS2
	// CompressionNone stores every frame raw.
	CompressionNone
)

// minCompressBytes is the smallest payload worth compressing, given the 40-byte frame header.
const minCompressBytes = 256

// compressFrame compresses the payload of frame into dst. Both begin with space for a header. If
// compression saves too little, it returns false and the content of dst is undefined.
func compressFrame(dst, frame []byte) ([]byte, bool) {
	raw := frame[frameHeaderBytes:]
	if len(raw) < minCompressBytes {
		return dst, false
	}
	need := frameHeaderBytes + s2.MaxEncodedLen(len(raw))
	if cap(dst) < need {
		// Over-allocate, so that slowly growing frames do not allocate each time.
		dst = make([]byte, need+need/4)
	}
	dst = dst[:need]
	stored := s2.Encode(dst[frameHeaderBytes:], raw) //lint:ignore SA1019 S2 is part of the log format
	if len(stored) > len(raw)-len(raw)/10 {
		return dst, false
	}
	return dst[:frameHeaderBytes+len(stored)], true
}

var errCodec = errors.New("unknown codec")

// decodePayload returns a frame's uncompressed payload, which aliases stored or scratch. It also
// returns scratch, grown as needed, for reuse. The caller must have verified the checksum.
func decodePayload(h *frameHeader, stored, scratch []byte) (raw, grown []byte, err error) {
	switch h.codec {
	case codecRaw:
		if len(stored) != int(h.rawBytes) {
			return nil, scratch, errors.New("raw payload length does not match the frame header")
		}
		return stored, scratch, nil
	case codecS2:
		n, err := s2.DecodedLen(stored)
		if err != nil || n != int(h.rawBytes) || n > maxFrameBytes {
			return nil, scratch, errors.New("compressed payload length does not match the frame header")
		}
		if cap(scratch) < n {
			scratch = make([]byte, n+n/4)
		}
		raw, err = s2.Decode(scratch[:n], stored)
		if err != nil {
			return nil, scratch, fmt.Errorf("decompress: %w", err)
		}
		return raw, scratch, nil
	}
	return nil, scratch, errCodec
}
