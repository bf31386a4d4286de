// Package metricdoc adds HELP and TYPE lines to a page of Prometheus metrics.
//
// The metrics library has no help texts, and several packages write parts of the page.
// So metrics.txt describes all metrics in one place, each in a line of name, type and help.
package metricdoc

import (
	"bytes"
	_ "embed"
	"strings"
)

//go:embed metrics.txt
var catalog string

// headers has the HELP and TYPE lines for the name of each sample. All samples of a
// histogram or summary have the same lines.
var headers = parseCatalog()

func parseCatalog() map[string]string {
	headers := map[string]string{}
	for line := range strings.Lines(catalog) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, rest, _ := strings.Cut(line, " ")
		kind, help, _ := strings.Cut(rest, " ")
		header := "# HELP " + name + " " + help + "\n# TYPE " + name + " " + kind + "\n"
		headers[name] = header
		if kind == "histogram" || kind == "summary" {
			headers[name+"_bucket"], headers[name+"_sum"], headers[name+"_count"] = header, header, header
		}
	}
	return headers
}

// Describe returns the page with the samples of each metric together, below its HELP and
// TYPE. Lines of metrics that metrics.txt does not have follow at the end, unchanged.
func Describe(page []byte) []byte {
	var order []string
	var unknown []byte
	samples := map[string][][]byte{} // by header
	size := len(page) + 1
	for line := range bytes.Lines(page) {
		name, isComment := metricName(line)
		header, known := headers[string(name)]
		switch {
		case !known:
			unknown = append(unknown, line...)
		case !isComment:
			if samples[header] == nil {
				order, size = append(order, header), size+len(header)
			}
			samples[header] = append(samples[header], bytes.TrimSpace(line))
		}
	}
	out := make([]byte, 0, size)
	for _, header := range order {
		out = append(out, header...)
		for _, line := range samples[header] {
			out = append(append(out, line...), '\n')
		}
	}
	return append(out, unknown...)
}

// metricName returns the name in a sample, or in a HELP or TYPE comment.
func metricName(line []byte) (name []byte, isComment bool) {
	name, isComment = bytes.CutPrefix(line, []byte("# HELP "))
	if !isComment {
		name, isComment = bytes.CutPrefix(line, []byte("# TYPE "))
	}
	if end := bytes.IndexAny(name, "{ \n"); end >= 0 {
		name = name[:end]
	}
	return name, isComment
}
