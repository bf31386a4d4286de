package targeturl

import (
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
)

// CutCredentials takes the user name and password out of a URL, and returns them as the value
// of an Authorization header, "" if there are none.
func CutCredentials(raw string) (plain, authorization string, err error) {
	scheme, after, ok := strings.Cut(raw, "://")
	if !ok {
		return raw, "", nil
	}
	end := strings.IndexAny(after, "/?#\\")
	if end < 0 {
		end = len(after)
	}
	userinfo, _, found := strings.Cut(after[:end], "@")
	if !found {
		return raw, "", nil
	}
	name, password, _ := strings.Cut(userinfo, ":")
	user, err := url.PathUnescape(name)
	if err == nil {
		password, err = url.PathUnescape(password)
	}
	if err != nil || strings.Contains(user, ":") {
		return "", "", errors.New("its user name or password is not percent-encoded correctly")
	}
	authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	return scheme + "://" + after[len(userinfo)+1:], authorization, nil
}
