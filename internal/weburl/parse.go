package weburl

import (
	"net/url"
	"strings"
)

// Parse is url.Parse for showing the parts of a target. A target's path may have a "%" that begins no
// escape, as in /50%off. Every "%" of such a URL is then taken literally.
func Parse(target string) (*url.URL, error) {
	u, err := url.Parse(target)
	if err != nil {
		return url.Parse(strings.ReplaceAll(target, "%", "%25"))
	}
	return u, nil
}
