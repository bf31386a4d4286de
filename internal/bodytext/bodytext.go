// Package bodytext reads the body of a request as its headers describe it.
//
// Its functions are safe for concurrent use, and never change their arguments. They return a body that
// they cannot decode as it is, because the request is stored and forwarded nevertheless.
package bodytext

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"mime"
	"mime/multipart"
	"net/url"
	"regexp"
	"runtime"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	// MaxDecompressedBytes is the largest result of Decompress.
	MaxDecompressedBytes = 4 << 20

	// MaxParts is how many parts of a body TextFields reads.
	MaxParts = 1000
)

// decompressing bounds the concurrent calls of Decompress, in which a small body can take much memory.
var decompressing = make(chan struct{}, runtime.GOMAXPROCS(0))

// Decompress reverses the Content-Encoding gzip or deflate.
func Decompress(body []byte, contentEncoding string) []byte {
	var r io.Reader
	var err error
	switch strings.ToLower(contentEncoding) {
	case "gzip", "x-gzip":
		r, err = gzip.NewReader(bytes.NewReader(body))
	case "deflate":
		r, err = zlib.NewReader(bytes.NewReader(body))
	}
	if r == nil || err != nil {
		return body
	}
	decompressing <- struct{}{}
	defer func() { <-decompressing }()
	plain, err := io.ReadAll(io.LimitReader(r, MaxDecompressedBytes+1))
	if err != nil || len(plain) > MaxDecompressedBytes {
		return body
	}
	return plain
}

// TextFields returns the fields of a multipart form that are not files.
func TextFields(body []byte, contentType string) url.Values {
	_, params, _ := mime.ParseMediaType(contentType) // without a boundary, no part is found
	parts, fields := multipart.NewReader(bytes.NewReader(body), params["boundary"]), url.Values{}
	for range MaxParts {
		part, err := parts.NextPart()
		if err != nil {
			break
		}
		if part.FileName() != "" {
			continue
		}
		var text strings.Builder
		if _, err := io.Copy(&text, part); err == nil {
			fields.Add(part.FormName(), text.String())
		}
	}
	return fields
}

// otherCharset parses a Content-Type. ok is true if it declares a charset other than UTF-8.
func otherCharset(contentType string) (mediaType string, params map[string]string, ok bool) {
	mediaType, params, _ = mime.ParseMediaType(contentType)
	return mediaType, params, params["charset"] != "" && !strings.EqualFold(params["charset"], "utf-8")
}

// formText matches a name or a value in a form.
var formText = regexp.MustCompile(`[^&=]+`)

// ToUTF8 converts a body from the charset that its Content-Type declares.
func ToUTF8(body []byte, contentType string) []byte {
	mediaType, params, isOther := otherCharset(contentType)
	charset, err := htmlindex.Get(params["charset"])
	if !isOther || err != nil {
		return body
	}
	decoder := charset.NewDecoder() // it replaces invalid bytes, and so does not fail
	if mediaType != "application/x-www-form-urlencoded" {
		text, _, _ := transform.Bytes(unicode.BOMOverride(decoder), body)
		return text
	}
	return formText.ReplaceAllFunc(body, func(escaped []byte) []byte { // a form's charset is that of its escapes
		raw, err := url.QueryUnescape(string(escaped))
		if err != nil {
			return escaped
		}
		text, _ := decoder.String(raw)
		return []byte(url.QueryEscape(text))
	})
}

// TypeInUTF8 returns a Content-Type with UTF-8 in place of any other charset.
func TypeInUTF8(contentType string) string {
	mediaType, params, isOther := otherCharset(contentType)
	if !isOther {
		return contentType
	}
	params["charset"] = "utf-8"
	return mime.FormatMediaType(mediaType, params)
}
