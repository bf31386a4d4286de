package flagvalue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

var (
	errEmptyPath = errors.New("is empty: give a path")
	errNotLocal  = errors.New("looks like a URL or a remote path: give a path on this machine, with ./ before a name that has a colon")
	errSwitch    = errors.New("names a directory or a bucket, and is no switch: leave it empty for no backups, or write ./ before the name of such a directory")
	errNoTarget  = errors.New("is neither a directory nor a bucket: write s3://BUCKET/PREFIX, or ./ before the name of such a directory")
)

// remotePath matches what would become a relative directory by mistake: a URL, also a mistyped one, the
// notation of scp, and Amazon's other names for a bucket. One letter before the colon is a drive.
var remotePath = regexp.MustCompile(`(?i)^([^./\\][^/\\]+:[/\\]|s3\W*//|arn:|[\w.-]+\.amazonaws\.com(/|$))`)

// bucketURL matches the texts that package backups reads or refuses as URLs.
var bucketURL = regexp.MustCompile(`(?i)^(\w[\w+]+://|s3:)`)

// switchWord matches the words that turn other programs' settings on or off.
var switchWord = regexp.MustCompile(`(?i)^(on|off|true|false|yes|no|none|null|disabled?)$`)

// formerSpellings returns the names that a path had if a release up to 0.3.0 read it from Docker's file.
func formerSpellings(path string) []string {
	return []string{`"` + path + `"`, "'" + path + "'", "“" + path + "”", path + "\r", path + " "}
}

// moveAdvice says how to move the content of a directory. The target may exist, as a volume does.
func moveAdvice(from, to string) string {
	from, to = phrase.Word(absolute(from)), phrase.Word(absolute(to))
	return fmt.Sprintf("with the server stopped, run `mkdir -p %s && mv %s/* %s`", to, from, to)
}

// readPath is Rule.Read for a path. Releases up to 0.3.0 took the text literally, so a file or directory
// that exists under that name stays in use.
func readPath(f *kong.Flag, rule envvar.Rule, text string) (value, warning string, err error) {
	if strings.Contains(text, pemMarker) { // a variable may hold the text itself
		return pasted.Unquote(text), "", nil
	}
	value, _, err = rule.Read(text)
	switch {
	case errors.Is(err, envvar.ErrTilde) && f.Tag.Type == "path" && strings.HasPrefix(value, "~/"):
		err = nil // kong expands it
	case err == nil && remotePath.MatchString(value):
		err = errNotLocal
	}
	literalHasData := f.Name == "data-dir" && datadir.HasData(text)
	if f.Name == "data-dir" && err == nil && !literalHasData && !datadir.HasData(value) {
		if i := slices.IndexFunc(formerSpellings(value), datadir.HasData); i >= 0 {
			former := formerSpellings(value)[i]
			return "", "", fmt.Errorf("has no data, but a release that took the setting literally has left some; %s", moveAdvice(former, value))
		}
	}
	switch {
	case err == nil && value == text, !exists(text):
		return value, "", err
	case err != nil:
		return text, fmt.Sprintf("%v; it is used as it is, because %q exists", err, absolute(text)), nil
	case literalHasData && value != "" && datadir.HasData(value) && !isSame(text, value):
		return "", "", fmt.Errorf("stands for %q, but %q has data too, from a release that took the setting literally: "+
			"compare them with `harepost check DIR`, and move the one that you do not need away", absolute(value), absolute(text))
	case literalHasData && value != "":
		return text, fmt.Sprintf("stands for %q, but is taken literally, because that path has the data; %s", value, moveAdvice(text, value)), nil
	case literalHasData, f.Name != "data-dir" && !exists(value):
		return text, fmt.Sprintf("stands for %q, but is taken literally, because %q exists: stop the server, move that, and correct the setting", value, absolute(text)), nil
	}
	return value, "", nil
}

// readBackupTarget is Rule.Read for a directory or a bucket. New backups go where the author meant them
// to, wherever the earlier ones are.
func readBackupTarget(rule envvar.Rule, text string) (value, warning string, err error) {
	if strings.Contains(text, "://") {
		rule.Kind = envvar.URL
	}
	value, warning, err = rule.Read(text)
	if err == nil && remotePath.MatchString(value) && !bucketURL.MatchString(value) {
		err = errNoTarget
	} else if err == nil && switchWord.MatchString(value) && !exists(value) {
		err = errSwitch
	}
	isOther := func(path string) bool { return exists(path) && !isSame(path, value) } // Windows ignores a final space
	if i := slices.IndexFunc(formerSpellings(value), isOther); i >= 0 && err == nil && value == text {
		text = formerSpellings(value)[i] // the operator has corrected the setting
	}
	switch {
	case err == nil && value == text, !exists(text):
		return value, warning, err
	case err != nil && filepath.IsAbs(text):
		return text, fmt.Sprintf("%v; it is used as it is, because %q exists", err, text), nil
	case err != nil:
		return "", "", fmt.Errorf("%w; earlier backups are in the local directory of that name", err)
	}
	return value, fmt.Sprintf("was taken literally by an earlier release, whose backups are in the local directory %q. "+
		"No erasure or retention reaches them: delete it when you no longer need them", absolute(weburl.Mask(text))), nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// isSame reports whether two paths lead to one file, as through a symbolic link.
func isSame(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}
