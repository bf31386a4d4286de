// Package textfile reads text files in UTF-8, or in UTF-16 with a byte order mark.
//
// [NewReader] and [UTF8] remove the mark and convert UTF-16. Line ends and all other bytes stay as they
// are, because the text may contain a payload whose bytes matter.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrUnmarked is the error for UTF-16 without a byte order mark. It continues the name of a file or flag.
var ErrUnmarked = errors.New("has zero bytes, like UTF-16 without a byte order mark: save it as UTF-8")

// IsUTF16 reports whether text begins like UTF-16, so that an error can name that cause. One zero byte
// alone may be damage in a first line, or a part of a binary secret.
func IsUTF16(text []byte) bool {
	head := string(text[:min(len(text), 4)])
	return strings.HasPrefix(head, "\xff\xfe") || strings.HasPrefix(head, "\xfe\xff") || strings.Count(head, "\x00") >= 2
}

// UTF8 returns text in UTF-8 without a byte order mark, or ErrUnmarked.
func UTF8(text []byte) ([]byte, error) {
	text, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), text) // invalid UTF-16 becomes U+FFFD
	if IsUTF16(text) {
		return nil, ErrUnmarked
	}
	return text, nil
}

// NewReader returns a reader of the text of r in UTF-8 without a byte order mark. It returns UTF-16
// without a mark unchanged.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Read returns the text of a whole file, as [UTF8] does. A file above limit bytes is an
// error that names the limit.
func Read(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes", name, limit)
	}
	if text, err = UTF8(text); err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return text, nil
}
