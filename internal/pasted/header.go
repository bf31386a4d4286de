package pasted

import (
	"errors"
	"strings"
)

// CheckHeaderName returns an error unless name is a token of RFC 9110.
func CheckHeaderName(name string) error {
	if name == "" {
		return errors.New("it is empty")
	}
	for i := range len(name) {
		if !isTokenByte[name[i]] {
			return errors.New("remove " + At(name, i))
		}
	}
	return nil
}

var isTokenByte = func() (is [256]bool) {
	for c := byte('!'); c <= '~'; c++ {
		is[c] = strings.IndexByte(`"(),/:;<=>?@[\]{}`, c) < 0
	}
	return is
}()

// CheckHeaderValue returns an error if value has an ASCII control character other than a tab.
func CheckHeaderValue(value string) error {
	for i := range len(value) {
		if c := value[i]; c < ' ' && c != '\t' || c == 0x7f {
			return errors.New("remove " + At(value, i))
		}
	}
	return nil
}
