package cmdline

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/internal/weburl"
)

// suggestTarget adds advice to the error about a missing target, if the user has typed --url.
func suggestTarget(err error, args []string) error {
	isURLFlag := func(arg string) bool { return arg == "--url" || strings.HasPrefix(arg, "--url=") }
	if strings.Contains(err.Error(), "<target>") && slices.ContainsFunc(args, isURLFlag) {
		return fmt.Errorf("%w: --url names the server; give the target as an argument, without --url", err)
	}
	return err
}

// suggestCron adds advice to the error about a cron expression that was typed as a flag, or without
// quotes, so that the shell has split it and replaced its stars.
func suggestCron(err error, args []string) error {
	if len(args) < 2 || args[0] != "schedules" || args[1] != "create" && args[1] != "preview" {
		return err
	}
	const advice = "give the expression as the first argument, in quotes: '30 9 * * *'"
	switch text := err.Error(); {
	case strings.Contains(text, "unknown flag --cron"):
		return errors.New("unknown flag --cron: " + advice)
	case strings.Contains(text, "unexpected argument"):
		return fmt.Errorf("%w: %s", err, advice)
	}
	return err
}

// secretKey matches an API key or an operator token. Its group is the prefix that lists show.
var secretKey = regexp.MustCompile(`(hp_(?:live|oper)_[0-9A-Za-z]{4})[0-9A-Za-z]+`)

// maskArgs hides every key and the credentials of every URL among args that an error repeats, quoted
// or not.
func maskArgs(text string, args []string) string {
	for _, arg := range args {
		if strings.Contains(arg, "PRIVATE KEY-----") && strings.Contains(text, "-----BEGIN") && strings.Contains(text, "PRIVATE KEY") { // kong takes it for a flag
			return "a private key must not stand on the command line: give the name of its file, or set the flag's variable"
		}
		if strings.HasPrefix(arg, "-") {
			_, arg, _ = strings.Cut(arg, "=")
		}
		if masked := weburl.Mask(arg); masked != arg && strings.Contains(arg, "://") {
			text = strings.NewReplacer(strconv.Quote(arg), strconv.Quote(masked), arg, masked).Replace(text)
		}
		if key := secretKey.FindStringSubmatch(arg); key != nil {
			text = strings.ReplaceAll(text, key[0], key[1]+"***")
		}
	}
	return text
}
