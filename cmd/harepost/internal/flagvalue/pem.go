package flagvalue

import (
	"bytes"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/textfile"
)

const pemMarker = "-----BEGIN"

// ReadPEM returns the certificates or keys in a file, or "" for an empty value. - is the standard
// input, and a variable may hold the text itself. No error repeats the value.
func ReadPEM(sh *terminal.Shell, flag, value string) (text string, err error) {
	if value == "" {
		return "", nil
	}
	text = value
	if !strings.Contains(value, pemMarker) {
		text, err = ReadBody(sh.Input(), flag, strings.TrimPrefix(value, "@"))
	}
	switch {
	case sh.Ctx.Err() != nil:
		return "", exit.ErrInterrupted
	case err != nil:
		return "", exit.Usagef("%w; give a file, or PEM text that is not encoded in base64", withoutFileName(flag, err))
	case strings.TrimSpace(text) == "":
		return "", emptyError(flag, value)
	}
	pem, err := textfile.PEM([]byte(text))
	if err != nil {
		return "", exit.Usagef("%s %w", flag, err)
	}
	return string(bytes.ToValidUTF8(pem, nil)), nil // a comment may be in any encoding
}
