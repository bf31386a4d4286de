package harnesstest

import (
	_ "embed"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

//go:embed testdata/responses.json
var responseCases []byte

// A ResponseCase is a raw response seen from real receivers, with the expected result of a delivery
// that has 4 attempts, a base delay of 300 ms and no jitter.
type ResponseCase struct {
	Name     string
	Response string  // the bytes that the receiver writes
	Then     string  // the response from the second attempt on; empty: the same
	Status   string  // final status of the delivery
	Attempts int     // total number of attempts
	Gap      float64 // minimum time between attempts, in seconds
}

// ResponseCases returns the cases in testdata/responses.json. There, responses are Latin-1 text
// in which {pad:N} stands for N letters.
func ResponseCases(t testing.TB) []ResponseCase {
	t.Helper()
	var cases []ResponseCase
	if err := json.Unmarshal(responseCases, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("testdata/responses.json: %d cases, %v", len(cases), err)
	}
	for i := range cases {
		cases[i].Response, cases[i].Then = rawBytes(cases[i].Response), rawBytes(cases[i].Then)
	}
	return cases
}

var padding = regexp.MustCompile(`\{pad:(\d+)\}`)

func rawBytes(text string) string {
	text = padding.ReplaceAllStringFunc(text, func(s string) string {
		n, _ := strconv.Atoi(padding.FindStringSubmatch(s)[1])
		return strings.Repeat("x", n)
	})
	b := make([]byte, 0, len(text))
	for _, r := range text {
		b = append(b, byte(r))
	}
	return string(b)
}
