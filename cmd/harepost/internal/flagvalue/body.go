package flagvalue

import (
	"fmt"
	"io"
	"os"

	"github.com/harepost/harepost/internal/phrase"
)

// maxBodyBytes limits the size of a body read from a file. It is above any server's limit.
const maxBodyBytes = 64 << 20

// ReadBody reads a file; - is the standard input.
func ReadBody(in io.Reader, flag, name string) (string, error) {
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return "", fmt.Errorf("%s: %w", flag, err)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, maxBodyBytes+1))
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	if len(b) > maxBodyBytes {
		return "", fmt.Errorf("%s: more than %s", flag, phrase.Bytes(maxBodyBytes))
	}
	return string(b), nil
}
