package apispec

import (
	"bytes"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
)

// The YAML library has no limit on its memory. It takes up to 640 bytes for each node that estimateNodes
// counts. Within brackets it may also keep every token until they close, because they could be a key.
// That takes as much as flowMarkCost nodes for each punctuation mark. An import thus stays below 400 MiB.
const (
	maxYAMLNodes = 450_000
	flowMarkCost = 4
)

var errTooMuchYAML = fmt.Errorf("the document is too large for YAML, which is limited to about %d values, or %d within one pair of brackets: "+
	"convert it to JSON, or leave out its paths and what only they use", maxYAMLNodes, maxYAMLNodes/(2*(flowMarkCost+1)))

// estimateNodes counts the characters that can begin a value with its name, an anchor or a comment.
func estimateNodes(text []byte) (n int) {
	isSpace := func(i int) bool { return i < 0 || i == len(text) || text[i] <= ' ' || text[i] >= 0x80 }
	for i, c := range text {
		if strings.IndexByte(",:?[{&", c) >= 0 || c == '-' && isSpace(i+1) || c == '#' && isSpace(i-1) {
			n++
		}
	}
	return n
}

// A flowMeter gives the library its text, and stops when one pair of brackets costs too much. Only the
// library can tell such brackets from those in a description, and it reports them to checkDepth.
type flowMeter struct {
	text       *bytes.Reader
	spareNodes int

	isInFlow bool // brackets have opened since the last indentation
	marks    int  // read since then
}

func (m *flowMeter) checkDepth(depth int, ctx *yaml.DepthContext) error {
	m.isInFlow = ctx.Kind == yaml.DepthKindFlow
	if !m.isInFlow || depth == 1 {
		m.marks = 0
	}
	if depth > maxDepth {
		return errTooDeep
	}
	return nil
}

func (m *flowMeter) isExceeded() bool { return m.marks*flowMarkCost > m.spareNodes }

// Read implements io.Reader.
func (m *flowMeter) Read(p []byte) (int, error) {
	n, err := m.text.Read(p)
	for _, c := range p[:n] {
		if m.isInFlow && strings.IndexByte(`,:?[]{}&*!#%-."'`, c) >= 0 {
			m.marks++
		}
	}
	if m.isExceeded() {
		return 0, errTooMuchYAML
	}
	return n, err
}
