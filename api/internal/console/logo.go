package console

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// MaxLogoBytes is the size limit of the portal's logo.
const MaxLogoBytes = 200 << 10

const svgType = "image/svg+xml"

var (
	svgRoot = xml.Name{Space: "http://www.w3.org/2000/svg", Local: "svg"}

	errLogoFormat = errors.New("the logo must be a PNG, JPEG, GIF or WebP image, or an SVG image with an xmlns attribute")
)

// logoType returns the content type of a logo, or the reason why it cannot be used.
func logoType(logo []byte) (string, error) {
	if len(logo) > MaxLogoBytes {
		return "", fmt.Errorf("the logo must be at most %d KiB", MaxLogoBytes>>10)
	}
	switch detected := http.DetectContentType(logo); detected {
	case "image/png", "image/jpeg", "image/gif", "image/webp":
		return detected, nil
	}
	return svgType, checkSVG(logo)
}

// checkSVG requires an SVG document without evident script. It reports a mistake at the start;
// filePolicy is what keeps script from running.
func checkSVG(logo []byte) error {
	d := xml.NewDecoder(bytes.NewReader(logo))
	// Drawing programs declare ISO-8859-1 for files that have only ASCII.
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	for sawRoot := false; ; {
		token, err := d.Token()
		element, isElement := token.(xml.StartElement)
		switch {
		case !sawRoot && (err != nil || isElement && element.Name != svgRoot):
			return errLogoFormat
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("the logo is not valid SVG: %w", err)
		case isElement && hasScript(element):
			return fmt.Errorf("the logo has script in its element <%s>: export it as plain SVG or as PNG", element.Name.Local)
		}
		sawRoot = sawRoot || isElement
	}
}

func hasScript(element xml.StartElement) bool {
	for _, a := range element.Attr {
		if a.Name.Space == "" && strings.HasPrefix(a.Name.Local, "on") || strings.Contains(strings.ToLower(a.Value), "javascript:") {
			return true
		}
	}
	return element.Name.Local == "script"
}
