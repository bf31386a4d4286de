package cmdline

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

// orderArgs normalizes args for kong. It translates "help" to "--help" and "--version" to
// "version", and moves leading flags after the command.
func orderArgs(root *kong.Node, args []string) []string {
	switch {
	case len(args) == 0, helpTopic(args) != "":
		return []string{"--help"}
	case args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	case args[0] == "--version":
		return append([]string{"version"}, args[1:]...)
	}
	var path, flags []string
	node := root
	for len(args) > 0 {
		if child := ChildNamed(node, args[0]); child != nil {
			path, args, node = append(path, args[0]), args[1:], child
			continue
		}
		n := flagWords(root, args)
		if n == 0 {
			break
		}
		flags, args = append(flags, args[:n]...), args[n:]
	}
	return slices.Concat(path, flags, args)
}

// flagWords returns how many words the flag at the start of args occupies, including its value. It
// returns 0 if args does not start with a flag.
func flagWords(root *kong.Node, args []string) int {
	name, isLong := strings.CutPrefix(args[0], "--")
	if !isLong && (len(args[0]) < 2 || args[0][0] != '-') || name == "" {
		return 0
	}
	var known *kong.Flag
	kong.Visit(root, func(v kong.Visitable, next kong.Next) error {
		f, isFlag := v.(*kong.Flag)
		hasLongName := isFlag && isLong && f.Name == name
		hasShortName := isFlag && !isLong && f.Short != 0 && args[0] == "-"+string(f.Short)
		if hasLongName || hasShortName {
			known = f
		}
		return next(nil)
	})
	if known == nil || known.IsBool() || len(args) == 1 {
		return 1
	}
	return 2
}

// negative matches negative numbers and durations, which look like flags.
var negative = regexp.MustCompile(`^-[0-9.]`)

// joinNegatives rewrites "--rate -1" as "--rate=-1". The user then sees the flag's range error
// instead of "unknown flag -1".
func joinNegatives(args []string) []string {
	var joined []string
	for i, word := range args {
		if word == "--" {
			return append(joined, args[i:]...)
		}
		last := len(joined) - 1
		if last >= 0 && negative.MatchString(word) {
			switch flag := joined[last]; {
			case strings.HasPrefix(flag, "--") && !strings.Contains(flag, "="):
				joined[last] += "=" + word
				continue
			case len(flag) == 2 && flag[0] == '-':
				joined[last] += word
				continue
			}
		}
		joined = append(joined, word)
	}
	return joined
}

// checkEncoding refuses bytes that are not UTF-8, which kong would replace with U+FFFD. The error
// omits the argument, which may be a secret.
func checkEncoding(args []string) error {
	for _, arg := range args {
		if !utf8.ValidString(arg) {
			return errors.New("an argument is not UTF-8: convert it, or give a body in another encoding with --data-file")
		}
	}
	return nil
}
