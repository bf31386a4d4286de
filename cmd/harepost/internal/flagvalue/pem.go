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
	if !bytes.Contains(textfile.PEM([]byte(value)), []byte(pemMarker)) {
		text, err = ReadBody(sh.Input(), flag, strings.TrimPrefix(value, "@"))
	}
	switch pem := textfile.PEM(textfile.UTF8([]byte(text))); {
	case sh.Ctx.Err() != nil:
		return "", exit.ErrInterrupted
	case err != nil:
		return "", exit.AsUsage(withoutFileName(flag, err))
	case len(bytes.TrimSpace(pem)) == 0:
		return "", emptyError(flag, value)
	case !bytes.Contains(pem, []byte(pemMarker)):
		return "", exit.Usagef("%s has no PEM text, which has lines such as -----BEGIN CERTIFICATE-----: "+
			"convert a .p12 or .pfx file with `openssl pkcs12 -nodes -in FILE`, and a key in DER with `openssl pkey -inform der -in FILE`", flag)
	default:
		return string(bytes.ToValidUTF8(pem, nil)), nil // a comment may be in any encoding
	}
}
