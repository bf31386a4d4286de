package transport

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"io"
	"mime"
	"strings"
	"sync"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/transform"
)

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

// decompress returns up to limit decompressed bytes of body, and whether there are more. body may
// be truncated anywhere. If it is not in the given encoding, it is returned unchanged.
func decompress(body []byte, encoding contentEncoding, limit int) (text []byte, more bool) {
	var from io.Reader
	switch encoding {
	case gzipEncoded:
		r := gzipReaders.Get().(*gzip.Reader)
		defer gzipReaders.Put(r)
		if r.Reset(bytes.NewReader(body)) != nil {
			return body, false
		}
		from = r
	case deflateEncoded: // usually zlib as specified, but some servers send raw deflate
		if len(body) > 2 && body[0]&0x0f == 8 && (int(body[0])<<8|int(body[1]))%31 == 0 {
			body = body[2:]
		}
		from = flate.NewReader(bytes.NewReader(body))
	default:
		return body, false
	}
	text = make([]byte, limit+1)
	n, _ := io.ReadFull(from, text) // a truncated body is expected
	if n == 0 {
		return body, false
	}
	return text[:min(n, limit)], n > limit
}

// toUTF8 converts text from the charset in contentType to UTF-8. It returns up to limit bytes, and
// whether there are more. whole is false if text is truncated, possibly inside a character. Text in
// an unknown charset is returned unchanged.
func toUTF8(text, contentType []byte, limit int, whole bool) (converted []byte, more bool) {
	_, parameters, err := mime.ParseMediaType(string(contentType))
	charset := parameters["charset"]
	if err != nil || charset == "" || strings.EqualFold(charset, "utf-8") {
		return text, false
	}
	encoding, err := htmlindex.Get(charset)
	if err != nil {
		return text, false
	}
	converted = make([]byte, limit)
	n, _, err := encoding.NewDecoder().Transform(converted, text, whole)
	return converted[:n], err == transform.ErrShortDst
}
