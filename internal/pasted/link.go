package pasted

import (
	"errors"
	"strings"
)

// Link returns the URL in a text: without invisible characters at its ends, quotation marks, <…>,
// Slack's <url|label> or Markdown's [label](url). It returns any other text as Unquote does. The
// result is a part of text.
func Link(text string) (string, error) {
	trimmed := Trim(text)
	url, label := Unquote(trimmed), ""
	if inner, ok := between(url, '[', ')'); ok && strings.Contains(inner, "](") {
		label, url, _ = strings.Cut(inner, "](")
		if address, _, titled := strings.Cut(url, ` "`); titled && strings.HasSuffix(url, `"`) {
			url = address
		}
		url = Trim(url)
	}
	if inner, ok := between(url, '<', '>'); ok {
		address, slackLabel, labeled := strings.Cut(inner, "|")
		inQuery := strings.Contains(address, "?") && !strings.Contains(address, "#")
		if labeled && inQuery && !strings.Contains(slackLabel, " ") && !repeats(slackLabel, address) {
			return "", errors.New("it has " + At(text, strings.Index(text, inner)+len(address)) +
				", which may end the URL or belong to its query: give the URL without < and >")
		}
		url = Unquote(address)
		if labeled {
			label = slackLabel
		}
	}
	if len(url) == len(trimmed) {
		return url, nil
	}
	if label = Unquote(label); strings.Contains(label, "://") && !repeats(label, url) {
		return "", errors.New("it is a link that shows one URL and leads to another: give only the URL that you mean")
	}
	if at := strings.Index(url, "&amp;"); at >= 0 {
		return "", errors.New("it has " + At(text, strings.Index(text, url)+at) +
			", which begins &amp; as in HTML: write & in place of &amp;, and give the URL alone")
	}
	return url, nil
}

func between(text string, first, last byte) (inner string, ok bool) {
	if len(text) < 2 || text[0] != first || text[len(text)-1] != last {
		return "", false
	}
	return text[1 : len(text)-1], true
}

// repeats reports whether a link's label shows its URL, which chats shorten at either end.
func repeats(label, url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	label = strings.TrimRight(label, "/.…")
	return label != "" && (strings.HasPrefix(url, label) || strings.HasPrefix(rest, label))
}
