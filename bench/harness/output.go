package harness

import (
	"bytes"
	"encoding/json"
	"io"
	"sync"
)

// maxOutputBytes is how much of a process's output is kept at least.
const maxOutputBytes = 4 << 20

// An Output keeps the tail of a process's output. The zero value is ready, and it is safe for
// concurrent use.
type Output struct {
	mu      sync.Mutex
	text    []byte
	line    []byte            // the unfinished last line, while onLine is set
	onLine  func(line []byte) // called for each whole line
	forward io.Writer         // receives everything too; may be nil
}

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p...)
	if over := len(o.text) - maxOutputBytes; over > maxOutputBytes {
		o.text = append(o.text[:0], o.text[over:]...)
	}
	if o.onLine != nil {
		o.splitLocked(p)
	}
	if o.forward != nil {
		return o.forward.Write(p)
	}
	return len(p), nil
}

func (o *Output) splitLocked(p []byte) {
	for {
		line, rest, whole := bytes.Cut(p, []byte("\n"))
		o.line = append(o.line, line...)
		if !whole {
			return
		}
		o.onLine(o.line)
		o.line, p = o.line[:0], rest
	}
}

// String returns the output, or its end where it is long.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

// After returns the output after the first occurrence of text, or "" if there is none.
func (o *Output) After(text string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, after, _ := bytes.Cut(o.text, []byte(text))
	return string(after)
}

// Tail returns the last lines.
func (o *Output) Tail(lines int) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	text := bytes.TrimRight(o.text, "\n")
	at := len(text)
	for range lines {
		if at = bytes.LastIndexByte(text[:at], '\n'); at < 0 {
			return string(text)
		}
	}
	return string(text[at+1:])
}

// servingURL returns the URL of the log line with which a server reports that it
// serves; "" for any other line.
func servingURL(line []byte) string {
	var entry struct{ Msg, URL string }
	if !bytes.Contains(line, []byte("serving")) || json.Unmarshal(line, &entry) != nil || entry.Msg != "serving" {
		return ""
	}
	return entry.URL
}
