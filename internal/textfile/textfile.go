// Package textfile reads text files in the encodings that common editors write.
//
// Editors and shells on Windows put a byte order mark before a text or write it
// in UTF-16. [NewReader] and [UTF8] return the same UTF-8 text for each of these
// forms. Line ends and all other bytes stay as they are, because the text may
// contain a payload whose bytes matter. Text that is UTF-8 without a mark is
// neither copied nor checked.
package textfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const utf8Mark = "\xef\xbb\xbf"

// utf16Of returns the encoding of a text that begins with head, nil if that is not
// UTF-16. Without a mark, the zero bytes beside the first two characters show it: all
// text that this program reads begins with ASCII, and none with U+0000. One zero alone may be damage
// in a first line, which must not make the others unreadable.
func utf16Of(head []byte) encoding.Encoding {
	if len(head) < 2 {
		return nil
	}
	zeroAt := func(i int) bool { return head[i] == 0 && (len(head) < 4 || head[i+2] == 0) }
	switch a, b := head[0], head[1]; {
	case a == 0xff && b == 0xfe, a != 0 && zeroAt(1):
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case a == 0xfe && b == 0xff, b != 0 && zeroAt(0):
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	}
	return nil
}

// UTF8 returns text in UTF-8 without a byte order mark. The result aliases text
// unless text is UTF-16.
func UTF8(text []byte) []byte {
	// This is on the path of every send: the first two bytes decide for nearly all texts.
	if len(text) < 2 || text[0] != 0 && text[0] < utf8Mark[0] && text[1] != 0 {
		return text
	}
	if e := utf16Of(text); e != nil {
		text, _ = e.NewDecoder().Bytes(text) // invalid UTF-16 becomes U+FFFD
		return text
	}
	return bytes.TrimPrefix(text, []byte(utf8Mark))
}

// NewReader returns a reader of the text of r in UTF-8 without a byte order mark. Its
// first Read waits for three bytes of r, four if one is zero, or for the end.
func NewReader(r io.Reader) io.Reader { return &reader{from: r} }

// A reader detects the encoding at its first Read.
type reader struct {
	from io.Reader
	text io.Reader // nil before the first Read
}

// Read reads text in UTF-8.
func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		b := bufio.NewReader(r.from)
		head, _ := b.Peek(len(utf8Mark)) // an error comes again with the next read
		if bytes.IndexByte(head, 0) >= 0 {
			head, _ = b.Peek(4)
		}
		r.text = b
		if e := utf16Of(head); e != nil {
			r.text = transform.NewReader(b, e.NewDecoder())
		} else if string(head) == utf8Mark {
			b.Discard(len(utf8Mark))
		}
	}
	return r.text.Read(p)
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
	return UTF8(text), nil
}
