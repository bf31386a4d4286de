package jsondec

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// The scan functions find the end of valid JSON. Each takes the offset at which its subject starts
// and returns the offset after it, or notScanned. They do not check UTF-8.
//
// They replace jsontext, which reads strings byte by byte, except for wording errors. With payloads
// of 8 KiB, a delivery takes 14 to 23 % less server CPU than in a build with jsontext alone (the
// medians of two runs; in batches and at 64 KiB the gain was within the noise):
//
//	harepost bench payload --systems engine --sizes 8192 --connections 64 --against BUILD

// notScanned means that the text is invalid, or is nested too deeply.
const notScanned = -1

// maxScanDepth bounds the recursion. It equals jsontext's limit.
const maxScanDepth = 10_000

// byteAt returns b[i], or 0 if i is out of range, as notScanned is.
func byteAt(b []byte, i int) byte {
	if uint(i) < uint(len(b)) {
		return b[i]
	}
	return 0
}

func skipSpace(b []byte, i int) int {
	for {
		c := byteAt(b, i)
		isSpace := c <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r')
		if !isSpace {
			return i
		}
		i++
	}
}

func scanValue(b []byte, i, depth int) int {
	switch byteAt(b, i) {
	case '"':
		return scanString(b, i)
	case '{':
		return scanContainer(b, i, depth+1, '}')
	case '[':
		return scanContainer(b, i, depth+1, ']')
	case 't':
		return scanLiteral(b, i, "true")
	case 'f':
		return scanLiteral(b, i, "false")
	case 'n':
		return scanLiteral(b, i, "null")
	}
	return scanNumber(b, i)
}

// scanContainer scans an object or an array, which ends with closer.
func scanContainer(b []byte, i, depth int, closer byte) int {
	if depth > maxScanDepth {
		return notScanned
	}
	if i = skipSpace(b, i+1); byteAt(b, i) == closer {
		return i + 1
	}
	for {
		if closer == '}' {
			i = scanColon(b, scanString(b, i))
		}
		switch i = skipSpace(b, scanValue(b, i, depth)); byteAt(b, i) {
		case ',':
			i = skipSpace(b, i+1)
		case closer:
			return i + 1
		default:
			return notScanned
		}
	}
}

// scanColon scans a colon and the space around it.
func scanColon(b []byte, i int) int {
	if i = skipSpace(b, i); byteAt(b, i) != ':' {
		return notScanned
	}
	return skipSpace(b, i+1)
}

func scanLiteral(b []byte, i int, literal string) int {
	if !bytes.HasPrefix(b[i:], []byte(literal)) {
		return notScanned
	}
	return i + len(literal)
}

func scanNumber(b []byte, i int) int {
	if byteAt(b, i) == '-' {
		i++
	}
	if byteAt(b, i) == '0' {
		i++
	} else {
		i = scanDigits(b, i)
	}
	if byteAt(b, i) == '.' {
		i = scanDigits(b, i+1)
	}
	if c := byteAt(b, i); c == 'e' || c == 'E' {
		i++
		if byteAt(b, i) == '+' || byteAt(b, i) == '-' {
			i++
		}
		i = scanDigits(b, i)
	}
	return i
}

// scanDigits scans one digit or more.
func scanDigits(b []byte, i int) int {
	end := notScanned
	for ; byteAt(b, i)-'0' <= 9; i++ {
		end = i + 1
	}
	return end
}

func scanString(b []byte, i int) int {
	if byteAt(b, i) != '"' {
		return notScanned
	}
	for i++; i != notScanned; {
		for ; i+8 <= len(b); i += 8 {
			if special := specialBytes(binary.LittleEndian.Uint64(b[i : i+8])); special != 0 {
				i += bits.TrailingZeros64(special) / 8
				break
			}
		}
		switch c := byteAt(b, i); {
		case c == '"':
			return i + 1
		case c == '\\':
			i = scanEscape(b, i)
		case c < ' ':
			return notScanned
		default:
			i++
		}
	}
	return notScanned
}

// specialBytes sets the top bit of the lowest byte of word that is a quote, a backslash or a
// control character. It may mark higher bytes too, and returns 0 if there is none.
func specialBytes(word uint64) uint64 {
	const each = 0x0101010101010101
	controlOrQuote := (word ^ 2*each) - 0x21*each // the XOR swaps the quote with the space
	backslash := (word ^ '\\'*each) - each
	return (controlOrQuote | backslash) &^ word & (0x80 * each)
}

// scanEscape scans an escape sequence. It allows half a surrogate pair.
func scanEscape(b []byte, i int) int {
	switch byteAt(b, i+1) {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 2
	case 'u':
		for digit := range 4 {
			if c := byteAt(b, i+2+digit); c-'0' > 9 && (c|0x20)-'a' > 5 {
				return notScanned
			}
		}
		return i + 6
	}
	return notScanned
}
