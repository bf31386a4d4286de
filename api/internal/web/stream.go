package web

import "io"

// ChunkBytes is the largest chunk of a long response.
const ChunkBytes = 128 << 10

// Stream responds with a long body of unknown length, and closes that afterwards.
func (c *Call) Stream(body io.ReadCloser) { c.HTTP.SetBodyStream(largeChunks{body}, -1) }

// largeChunks is a fasthttp.BodyWriterTo. By itself, fasthttp makes a system call for each 4 KiB.
type largeChunks struct{ io.ReadCloser }

func (largeChunks) SupportsBodyWriteTo() bool { return true }

func (l largeChunks) WriteTo(w io.Writer) (int64, error) {
	return io.CopyBuffer(w, l.ReadCloser, make([]byte, ChunkBytes))
}
