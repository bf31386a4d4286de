package harness

import (
	"bytes"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// text is the fixed source of bodies: alternating words and random letters. It compresses to about
// half, like real payloads. Repeated letters would take almost no space in the compressed log.
var text = sync.OnceValue(func() []byte {
	const size = 1 << 20
	words := []string{"order ", "customer ", "invoice ", "paid ", "created ", "amount ", "currency ", "updated "}
	random := rand.New(rand.NewPCG(1, 2))
	var b []byte
	for len(b) < size {
		b = append(b, words[random.IntN(len(words))]...)
		for range 12 {
			b = append(b, "0123456789abcdefghijklmnopqrstuvwxyz"[random.IntN(36)])
		}
		b = append(b, ' ')
	}
	return b[:size]
})

// AppendText appends size bytes of text that depend only on number.
func AppendText(b []byte, number, size int) []byte {
	all := text()
	// A golden-ratio step spreads consecutive numbers over the text, so that bodies in one log
	// frame do not overlap.
	const step = 648_055
	for from := number * step % len(all); size > 0; from = 0 {
		part := all[from:min(len(all), from+size)]
		b = append(b, part...)
		size -= len(part)
	}
	return b
}

// maxBodyBytes bounds the text in a Body. Body sizes vary in order to vary log frame sizes.
const maxBodyBytes = 1200

// Body returns the body that carries a send's number through a server.
func Body(number int) string { return SizedBody(number, int(checksum(number)%maxBodyBytes)) }

// SizedBody is Body with size bytes of text.
func SizedBody(number, size int) string {
	b := strconv.AppendInt(nil, int64(number), 10)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(size), 10)
	return string(AppendText(append(b, ' '), number, size))
}

// BodyNumber returns the number in a Body, or false if body is not an intact Body.
func BodyNumber(body []byte) (number int, ok bool) {
	first, rest, _ := bytes.Cut(body, []byte(" "))
	second, _, _ := bytes.Cut(rest, []byte(" "))
	number, err1 := strconv.Atoi(string(first))
	size, err2 := strconv.Atoi(string(second))
	if err1 != nil || err2 != nil || number < 0 || size < 0 || size > len(body) {
		return 0, false
	}
	return number, string(body) == SizedBody(number, size)
}

func checksum(number int) uint32 { return crc32.ChecksumIEEE([]byte(strconv.Itoa(number))) }

// A Delivery is one attempt as it arrived at a Receiver.
type Delivery struct {
	Number     int    // send number; -1 if the body is not a [Body]
	ID         string // delivery id
	Attempt    int
	RemoteAddr string
	Node       int // the node that made the attempt, if the caller of [Ledger.Arrive] sets it
}

// NumberedHandler handles deliveries whose bodies are made by [Body]. It responds after
// 0 to 15 ms, so that attempts are in flight at any moment. The first attempt of one send
// in failEvery gets failStatus; all others succeed. If failEvery is 0, none fails.
//
// arrived is called for each attempt, and reports whether it is the first of its send.
// The function that it returns is called with the result, before that is sent.
func NumberedHandler(failEvery uint32, failStatus int, arrived func(Delivery) (first bool, respond func(ok bool))) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return // the server was killed while it sent the request
		}
		d := Delivery{Number: -1, ID: req.Header.Get("X-Harepost-Delivery"), RemoteAddr: req.RemoteAddr}
		if number, ok := BodyNumber(body); ok {
			d.Number = number
		}
		if d.Attempt, err = strconv.Atoi(strings.TrimSpace(req.Header.Get("X-Harepost-Attempt"))); err != nil {
			d.Number = -1
		}
		first, respond := arrived(d)
		sum := checksum(d.Number)
		<-time.After(time.Duration(sum%16) * time.Millisecond)
		ok := !first || failEvery == 0 || sum%failEvery != 0
		respond(ok)
		if !ok {
			w.WriteHeader(failStatus)
		}
	})
}
