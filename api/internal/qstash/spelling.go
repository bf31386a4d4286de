package qstash

import (
	"bytes"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/nearest"
)

// options lists the headers of a message without "Upstash-", and optionStems has the stem of each.
var options, optionStems = listOptions()

func listOptions() (names, stems []string) {
	names = strings.Fields("Method Timeout Retries Retry-Delay Delay Not-Before Label Deduplication-Id Content-Based-Deduplication " +
		"Flow-Control-Key Flow-Control-Value Redact-Fields Hide-Headers Cron Queue-Name Schedule-Id")
	for _, header := range callbackHeaders {
		for _, option := range []string{"", "-Method", "-Timeout", "-Retries", "-Retry-Delay", "-Delay"} {
			names = append(names, strings.TrimPrefix(header, "Upstash-")+option)
		}
	}
	for _, name := range names {
		stems = append(stems, stem(name))
	}
	return names, stems
}

// stemmer removes what people add to a name, or leave out, without meaning another.
var stemmer = strings.NewReplacer("-", "", "_", "", "retries", "retry", "deduplication", "dedup", "deduplicate", "dedup",
	"failure-callback", "failure", "failed-callback", "failure", "control", "", "fields", "", "url", "", "uri", "", "http", "",
	"max", "", "count", "", "seconds", "", "expression", "", "name", "", "key", "", "id", "")

// stem returns the same text for names such as "Retries", "Retrys" and "Max-Retry-Count".
func stem(option string) string {
	return strings.TrimSuffix(stemmer.Replace(strings.ToLower(option)), "s")
}

// passiveOptions ask for nothing. Libraries add some, and a receiver may publish with the others, which it got.
var passiveOptions = strings.Fields("Feature-Set Authorization Message-Id Retried Signature Topic-Name Endpoint-Name Schedule-Id Caller-Ip Region")

// isPassive reports whether a header, without "Upstash-", is allowed although it has no effect.
func isPassive(option []byte) bool {
	return bytes.HasPrefix(option, []byte("Telemetry-")) || slices.Contains(passiveOptions, string(option))
}

// unknownHeader returns the error for an Upstash- header that the server cannot apply.
func unknownHeader(header []byte) error {
	reason := "it is unknown; remove it, or begin its name with Upstash-Forward- to send it to the destination"
	if meant := meantOption(string(header[len("Upstash-"):])); meant != "" {
		reason = "it is unknown; did you mean Upstash-" + meant + "?"
	}
	return problem.Refused("header "+problem.Quote(header), reason)
}

// meantOption returns the option that an unknown one resembles, or "".
func meantOption(option string) string {
	if near := nearest.Mistyped(option, options); len(near) > 0 {
		return near[0]
	}
	if near := nearest.Mistyped(stem(option), optionStems); len(near) > 0 {
		return options[slices.Index(optionStems, near[0])]
	}
	words := strings.Split(option, "-")
	for i := range words[:len(words)-1] {
		prefix := strings.Join(words[:i+1], "-")
		if near := nearest.Mistyped(prefix, []string{"Forward", "Callback-Forward", "Failure-Callback-Forward"}); len(near) > 0 {
			return near[0] + problem.Clip([]byte(option[len(prefix):]))
		}
		if i == 2 { // no prefix has more words
			break
		}
	}
	return ""
}
