package pasted

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// Bytes reads a size: a number with an optional unit, such as kB, MB and GB for powers of 1,000, or
// KiB, MiB and Gi for powers of 1,024.
func Bytes(text string) (float64, error) {
	text = Unquote(text)
	digits := strings.TrimRightFunc(text, unicode.IsLetter)
	n, err := strconv.ParseFloat(Trim(digits), 64)
	if err != nil {
		return 0, errNoSize
	}
	unit := strings.ToUpper(text[len(digits):])
	if unit == "" || unit == "B" {
		return n, nil
	}
	power := float64(strings.IndexByte("KMGT", unit[0]) + 1)
	switch {
	case power == 0:
	case unit[1:] == "B":
		return n * math.Pow(1000, power), nil
	case unit[1:] == "IB", unit[1:] == "I":
		return n * math.Pow(1024, power), nil
	case unit[1:] == "": // Docker and Kubernetes disagree
		return 0, fmt.Errorf("its unit has two meanings: write %[1]siB for a power of 1,024, or %[1]sB for a power of 1,000", unit)
	}
	return 0, errNoSize
}

var errNoSize = errors.New("it is not a size such as 4096, 64KiB, 1.5MiB or 20GB")
