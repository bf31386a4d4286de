package targeturl

import (
	"encoding/base64"
	"errors"
	"net/url"
	"strings"

	"github.com/harepost/harepost/internal/weburl"
)

// ParseWithCredentials is like Parse, but accepts a user name and password. It masks them in the
// target's URL, and returns them as the value of an Authorization header, "" if there are none.
func (r *Rules) ParseWithCredentials(raw string) (t Target, authorization string, err error) {
	if !strings.Contains(raw, "@") {
		t, err = r.Parse(raw)
		return t, "", err
	}
	p, err := r.split(raw)
	if err == nil {
		err = p.checkNoFragment()
	}
	if err == nil {
		t, err = p.target(r)
	}
	if err != nil || p.userInfo == "" {
		return t, "", err
	}
	user, password, err := decodeUserInfo(escapeUserInfo(p.userInfo))
	t.URL = t.Scheme + "://" + weburl.Masked + "@" + t.URL[len(t.Scheme)+len("://"):]
	return t, "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)), err
}

// ParseEndpoint is like Parse, but drops a fragment and accepts a user name and password. It returns
// them percent-encoded, apart from the target.
func (r *Rules) ParseEndpoint(raw string) (t Target, userInfo string, err error) {
	p, err := r.split(raw)
	if err != nil {
		return t, "", err
	}
	// A space ends the URL if the text before it can be a host, as in "https://a.example or me@b.example".
	stray := strings.IndexByte(p.userInfo, ' ')
	if stray < 0 || endsInPassword(p.userInfo[:stray]) {
		stray = strings.IndexFunc(p.userInfo, func(r rune) bool { return r < ' ' || r == 0x7f })
	}
	if stray >= 0 {
		return t, "", p.refuse(p.hostAt-len(p.userInfo)+stray, " before an @: give the URL alone, and percent-encode its user name and password")
	}
	userInfo = strings.ReplaceAll(escapeUserInfo(p.userInfo), " ", "%20")
	if _, _, err = decodeUserInfo(userInfo); err == nil {
		t, err = p.target(r)
	}
	return t, strings.TrimSuffix(userInfo, "@"), err
}

// endsInPassword reports whether text ends with a colon and something other than a port.
func endsInPassword(text string) bool {
	colon := strings.LastIndexAny(text, ":@]")
	return colon >= 0 && text[colon] == ':' && !isDigits(text[colon+1:])
}

// escapeUserInfo escapes each "%" that begins no escape, and each "@" but the final one.
func escapeUserInfo(userInfo string) string {
	var b strings.Builder
	done := 0
	for i := range len(userInfo) - 1 {
		if c := userInfo[i]; c == '@' || c == '%' && !isEscape(userInfo[i:]) {
			b.WriteString(userInfo[done:i] + url.QueryEscape(userInfo[i:i+1]))
			done = i + 1
		}
	}
	return b.String() + userInfo[done:]
}

func decodeUserInfo(escaped string) (user, password string, err error) {
	user, password, _ = strings.Cut(strings.TrimSuffix(escaped, "@"), ":")
	user, _ = url.PathUnescape(user) // escapeUserInfo leaves only valid escapes
	password, _ = url.PathUnescape(password)
	if strings.Contains(user, ":") {
		err = errors.New("its user name has a colon (%3A), which Basic authentication cannot send: write a plain : before the password")
	}
	return user, password, err
}
