package delivery

import (
	"math/bits"
	"net/http"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// ClientErrors is a set of HTTP statuses from 400 to 499. Its zero value is empty.
type ClientErrors [2]uint64

const firstClientError, lastClientError = 400, 499

// Add adds a status. It ignores statuses outside 4xx, and 408 and 429, which are always retried.
func (s *ClientErrors) Add(status int) {
	if status < firstClientError || status > lastClientError || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests {
		return
	}
	n := status - firstClientError
	s[n/64] |= 1 << (n % 64)
}

// Append appends the statuses to dst, in ascending order.
func (s ClientErrors) Append(dst []int) []int {
	for word, set := range s {
		for ; set != 0; set &= set - 1 {
			dst = append(dst, firstClientError+64*word+bits.TrailingZeros64(set))
		}
	}
	return dst
}

func appendClientErrors(dst []byte, s ClientErrors) []byte {
	var buf [1 + lastClientError - firstClientError]int
	statuses := s.Append(buf[:0])
	dst = append(dst, byte(len(statuses))) // a uvarint of one byte
	for _, status := range statuses {
		dst = append(dst, byte(status-firstClientError))
	}
	return dst
}

func readClientErrors(r *wire.Reader) (s ClientErrors) {
	for _, n := range r.Bytes() {
		s.Add(firstClientError + int(n))
	}
	return s
}
