package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/provider"
)

// completionCmd prints completion scripts. The scripts call "harepost completion words", which
// derives its suggestions from the parser's own model.
//
// jotaen/kong-completion (v0.0.4) cannot replace this. It gives no descriptions for zsh and fish,
// does not know aliases, and offers flags after "--". It reads the line from COMP_LINE, so it cannot
// serve the installed scripts, which call "completion words". Its own scripts contain the program's
// absolute path, so an archive cannot ship them.
type completionCmd struct {
	Bash  completionBashCmd  `cmd:"" help:"For bash: source <(harepost completion bash)"`
	Zsh   completionZshCmd   `cmd:"" help:"For zsh, after compinit: source <(harepost completion zsh)"`
	Fish  completionFishCmd  `cmd:"" help:"For fish: harepost completion fish | source"`
	Words completionWordsCmd `cmd:"" hidden:"" help:"Print completions for the last word, one per line with a tab before the description."`
}

// Help returns the text that kong shows below the usage line.
func (c *completionCmd) Help() string {
	return `To enable completion in every new shell, add the command for your shell to ~/.bashrc, ~/.zshrc or ~/.config/fish/config.fish.`
}

type completionBashCmd struct{}

// Run prints the script.
func (*completionBashCmd) Run(sh *terminal.Shell) error { return printScript(sh.Out, bashCompletion) }

type completionZshCmd struct{}

// Run prints the script.
func (*completionZshCmd) Run(sh *terminal.Shell) error { return printScript(sh.Out, zshCompletion) }

type completionFishCmd struct{}

// Run prints the script.
func (*completionFishCmd) Run(sh *terminal.Shell) error { return printScript(sh.Out, fishCompletion) }

func printScript(w io.Writer, script string) error {
	_, err := io.WriteString(w, script)
	return err
}

// filesWord instructs the script to complete file names.
const filesWord = ":files"

// bash splits words at "=" and ":" as well; the "=" is given as a word of its own.
const bashCompletion = `# bash completion for harepost; load it with: source <(harepost completion bash)
_harepost() {
	local line word=${COMP_WORDS[COMP_CWORD]}
	COMPREPLY=()
	while IFS= read -r line; do
		if [ "$line" = ":files" ]; then
			compopt -o default 2>/dev/null
			return
		fi
		COMPREPLY+=("${line%%$'\t'*}")
	done < <("${COMP_WORDS[0]/#\~/$HOME}" completion words -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _harepost harepost
`

const zshCompletion = `#compdef harepost
# zsh completion for harepost; load it with: source <(harepost completion zsh)
_harepost() {
	local line
	local -a candidates
	while IFS= read -r line; do
		if [[ $line == ":files" ]]; then
			_files
			return
		fi
		candidates+=("${line%%$'\t'*}:${line#*$'\t'}")
	done < <("${~words[1]}" completion words -- "${(@)words[2,CURRENT]}" 2>/dev/null)
	_describe harepost candidates
}
compdef _harepost harepost
`

const fishCompletion = `# fish completion for harepost; load it with: harepost completion fish | source
function __harepost_complete
	set -l words (commandline -opc)
	set -l word (commandline -ct)
	set -l program $words[1]
	set -l lines ($program completion words -- $words[2..-1] "$word" 2>/dev/null)
	if test "$lines[1]" = ":files"
		__fish_complete_path "$word"
	else
		printf '%s\n' $lines
	end
end
complete -c harepost -f -a '(__harepost_complete)'
`

type completionWordsCmd struct {
	Words []string `arg:"" optional:"" passthrough:""`
}

// Run prints the completions of the last word.
func (c *completionWordsCmd) Run(sh *terminal.Shell, ctx *kong.Context) error {
	words := c.Words
	if len(words) > 0 && words[0] == "--" {
		words = words[1:]
	}
	for _, offer := range complete(ctx.Model.Node, words) {
		fmt.Fprintln(sh.Out, offer)
	}
	return nil
}

// complete returns the completions of the last word. It interprets the preceding words as the
// parser would.
func complete(node *kong.Node, words []string) []string {
	if len(words) == 0 {
		words = []string{""}
	}
	var value *kong.Flag // the flag whose value comes next
	onlyArguments := false
	arguments := 0 // positional arguments so far
	for _, word := range words[:len(words)-1] {
		switch {
		case word == "help" && node.Parent == nil:
		case word == "=": // bash passes the "=" of --flag=value as a separate word
		case value != nil:
			value = nil
		case word == "--" && !onlyArguments:
			onlyArguments = true
		case !onlyArguments && strings.HasPrefix(word, "-") && word != "-":
			value = flagWithValue(node, word)
		case cmdline.ChildNamed(node, word) != nil:
			node = cmdline.ChildNamed(node, word)
		default:
			arguments++
		}
	}
	last := words[len(words)-1]
	if last == "=" {
		last = ""
	}
	switch {
	case value != nil:
		return offerValues(value, last)
	case !onlyArguments && strings.HasPrefix(last, "-"):
		if name, start, ok := strings.Cut(last, "="); ok { // zsh and fish pass --flag=value as one word
			return offerJoined(flagWithValue(node, name), name, start)
		}
		return offerFlags(node, last)
	case len(words) > 1 && words[len(words)-2] == "--help" && cmdline.FlagGroups(node) != nil:
		return slices.DeleteFunc(append(cmdline.FlagGroups(node), "all"), func(group string) bool { return !strings.HasPrefix(group, last) })
	case takesFile(node, arguments):
		return []string{filesWord}
	case onlyArguments:
		return nil
	}
	return offerCommands(node, last)
}

// takesFile reports whether the next positional argument is a path, judging by its name.
func takesFile(node *kong.Node, arguments int) bool {
	if arguments >= len(node.Positional) {
		return false
	}
	return slices.Contains([]string{"path", "file", "dir", "new-dir"}, node.Positional[arguments].Name)
}

// offerJoined returns the completions of --flag=start. It omits files, because the shell would
// replace the whole word.
func offerJoined(f *kong.Flag, name, start string) []string {
	if f == nil {
		return nil
	}
	var offers []string
	for _, value := range offerValues(f, start) {
		if value != filesWord {
			offers = append(offers, name+"="+value)
		}
	}
	return offers
}

// flagWithValue returns the flag named by word if it takes a value, and otherwise nil.
func flagWithValue(node *kong.Node, word string) *kong.Flag {
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			name, isLong := strings.CutPrefix(word, "--")
			named := isLong && f.Name == name || f.Short != 0 && word == "-"+string(f.Short)
			if named && !f.IsBool() {
				return f
			}
		}
	}
	return nil
}

// offerValues returns the completions of a flag's value. It recognizes paths by the placeholder.
func offerValues(f *kong.Flag, prefix string) []string {
	if slices.Contains([]string{"FILE", "DIR", "PATH"}, f.PlaceHolder) {
		return []string{filesWord}
	}
	values := f.EnumSlice()
	switch f.Tag.Get("complete") {
	case "providers":
		values = []string{provider.NameCustom}
		for _, p := range provider.All {
			values = append(append(values, p.Name), p.Aliases...)
		}
	case "statuses":
		values = nil
		for _, status := range delivery.Statuses {
			values = append(values, status.String())
		}
	}
	var offers []string
	for _, word := range values {
		if word != "" && strings.HasPrefix(word, prefix) {
			offers = append(offers, word)
		}
	}
	return offers
}

func offerFlags(node *kong.Node, prefix string) []string {
	var offers []string
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			if name := "--" + f.Name; !f.Hidden && strings.HasPrefix(name, prefix) {
				offers = append(offers, name+"\t"+cmdline.FirstSentence(f.Help))
			}
		}
	}
	slices.Sort(offers)
	return slices.Compact(offers)
}

func offerCommands(node *kong.Node, prefix string) []string {
	var offers []string
	for _, child := range node.Children {
		if child.Type == kong.CommandNode && !child.Hidden && strings.HasPrefix(child.Name, prefix) {
			offers = append(offers, child.Name+"\t"+cmdline.FirstSentence(child.Help))
		}
	}
	slices.Sort(offers)
	return offers
}
