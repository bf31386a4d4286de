package web

import "github.com/harepost/harepost/internal/weburl"

// HidesURLs reports whether the caller may not see credentials, and so not the secrets that a URL can have.
func (c *Caller) HidesURLs() bool { return c.Scope != Full || c.NoSecrets }

// ShowURL returns a stored URL, or a part of one, as the caller may see it.
func (c *Caller) ShowURL(url string) string {
	if c.HidesURLs() {
		return weburl.HideSecrets(url)
	}
	return url
}

// ShowText is ShowURL for a text that may have URLs. It is about a request to target, which may be empty.
func (c *Caller) ShowText(text, target string) string {
	if c.HidesURLs() {
		return weburl.HideInText(text, target)
	}
	return text
}
