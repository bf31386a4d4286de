package main

import (
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// A trial parses one command repeatedly.
type trial struct {
	parser   *kong.Kong
	words    []string
	warnings *strings.Builder
}

// eachSetting calls see once for every variable of the program or of one command, and for every flag of
// serve. valid is a value for the flag.
func eachSetting(t *testing.T, command string, see func(tr trial, f *kong.Flag, valid string)) {
	t.Setenv("HAREPOST_URL", "") // restores it, and keeps parallel tests away
	must.NoError(t, os.Unsetenv("HAREPOST_URL"))
	seen, warnings, file := map[string]bool{}, new(strings.Builder), cmdtest.TempFile(t, "# empty")
	k := kong.Must(new(cli), append(cmdline.Options(&terminal.Shell{Err: warnings}), skipOtherCommands([]string{command}))...)
	var walk func(n *kong.Node, words []string)
	walk = func(n *kong.Node, words []string) {
		// A parse visits the whole model, so that has only one command and one flag at a time.
		flags, children := n.Flags, n.Children
		for _, f := range flags {
			if f.Name == "help" || seen[f.Envs[0]] && n.Name != "serve" {
				continue
			}
			seen[f.Envs[0]], n.Flags = true, []*kong.Flag{f}
			if config := slices.IndexFunc(flags, func(f *kong.Flag) bool { return f.Name == "config" }); config >= 0 && flags[config] != f {
				n.Flags = append(n.Flags, flags[config])
			}
			candidates := append(f.EnumSlice(), "hush", "true", "7", "8", "7s", "7/1d")
			if f.Name == "config" || f.Tag.Type == "filecontent" {
				candidates = []string{file}
			}
			i := slices.IndexFunc(candidates, func(v string) bool { return v != "" && v != f.Default && flagvalue.Try(f, v) == nil })
			if i < 0 {
				t.Fatalf("%s accepts none of %q: add a value", f.Envs[0], candidates)
			}
			see(trial{k, words, warnings}, f, candidates[i])
		}
		n.Flags = nil
		for _, child := range children {
			n.Children = []*kong.Node{child}
			walk(child, append(slices.Clone(words), child.Name))
		}
	}
	walk(k.Model.Node, nil)
	if len(seen) < 100 {
		t.Errorf("only %d variables were tried", len(seen))
	}
}

// parse returns the flag's value, and the warnings and error that concern it.
func (tr trial) parse(f *kong.Flag, args ...string) (value, warning, refusal string) {
	tr.warnings.Reset()
	f.Set = false // some of kong's mappers read only the first value
	// Most commands then lack an argument, but their flags are set.
	if _, err := tr.parser.Parse(append(slices.Clone(tr.words), args...)); err != nil && strings.HasPrefix(err.Error(), "--"+f.Name+": ") {
		refusal = err.Error()
	}
	if target := reflect.Indirect(f.Target); target.IsValid() {
		value = fmt.Sprint(target)
	}
	return value, tr.warnings.String(), refusal
}

// withVariable is parse with the flag's variable set to text.
func (tr trial) withVariable(t *testing.T, f *kong.Flag, text string) (value, warning, refusal string) {
	must.NoError(t, os.Setenv(f.Envs[0], text))
	defer os.Unsetenv(f.Envs[0])
	return tr.parse(f)
}

func isSecret(f *kong.Flag) bool {
	return slices.Contains([]string{"admin-token", "join-token", "svix-jwt-secret"}, f.Name) || f.Target.Type() == reflect.TypeFor[flagvalue.Secret]()
}

// Every variable of every command gives the value that a shell would give. Only a secret, and the free
// text of a client command, keep their bytes, with a warning that names the variable.
func TestEveryVariableIsReadAsAShellWould(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	eachSetting(t, "", func(tr trial, f *kong.Flag, valid string) {
		name, ofServer := f.Envs[0], tr.words[0] == "serve"
		want, warning, refusal := tr.withVariable(t, f, valid)
		if warning+refusal != "" {
			t.Errorf("%s=%s: %s%s", name, valid, warning, refusal)
		}
		forms := []string{`"%s"`}
		if ofServer {
			forms = append(forms, `'%s'`, "“%s”", "\"%s\"\r", ` "%s"  # a "comment"`, "%s # a comment", "\ufeff%s")
		}
		for _, form := range forms {
			text := fmt.Sprintf(form, valid)
			got, warning, refusal := tr.withVariable(t, f, text)
			isText := !ofServer && slices.Contains([]string{"TEXT", "JSON", "TEMPLATE", "NAME:TEMPLATE", "KEY", "@FILE"}, f.PlaceHolder)
			kept := strings.Contains(got, text) && strings.Contains(warning, name+" has ") && !strings.Contains(warning, valid)
			meant := got == want && warning == ""
			if refusal != "" || isSecret(f) && !kept || !isSecret(f) && !meant && !(isText && kept) {
				t.Errorf("%s=%q gives %q, want %q: %s%s", name, text, got, want, warning, refusal)
			}
		}
	})
}

func TestEverySettingOfTheServerRefusesWhatItCannotRead(t *testing.T) {
	eachSetting(t, "serve", func(tr trial, f *kong.Flag, valid string) {
		for _, text := range []string{`"` + valid, valid + `'`, `"` + valid + `";`, `\"` + valid + `\"`, "$NAME", "${NAME}", "$(NAME)"} {
			switch got, warning, refusal := tr.withVariable(t, f, text); {
			case isSecret(f), f.Name == "source": // a source then fails alone
				if !strings.Contains(got, text) || refusal != "" || !strings.Contains(warning, f.Envs[0]+" has ") {
					t.Errorf("%s=%q gives %q: %s%s", f.Envs[0], text, got, warning, refusal)
				}
			case !strings.Contains(refusal, f.Envs[0]) || !strings.Contains(refusal, ": write the value"):
				t.Errorf("%s=%q gives %q, and the error %q", f.Envs[0], text, got, refusal)
			}
		}
	})
}

// Compose's command and Kubernetes' args keep quotes as an environment file does.
func TestEveryArgumentOfTheServerIsUnquoted(t *testing.T) {
	eachSetting(t, "serve", func(tr trial, f *kong.Flag, valid string) {
		if f.Name == "config" || f.Name == "check" { // no config file has them
			return
		}
		want, _, _ := tr.parse(f, "--"+f.Name+"="+valid)
		if isSecret(f) {
			want = "“" + valid + "”"
		}
		for _, args := range [][]string{{"--" + f.Name + "=“" + valid + "”"}, {"--config", cmdtest.TempFile(t, f.Name+" = “"+valid+"”")}} {
			if got, _, refusal := tr.parse(f, args...); got != want || refusal != "" {
				t.Errorf("--%s from %q is %q, want %q: %s", f.Name, args, got, want, refusal)
			}
		}
	})
}

func TestListsAreUnquotedWholeOrByItem(t *testing.T) {
	for _, text := range []string{`"a:1,b:2"`, `"a:1","b:2"`, `a:1, 'b:2' # c:3, d:4`, "“a:1”, “b:2”\r"} {
		t.Setenv("HAREPOST_JOIN", text)
		must.Equal(t, text, parsedServe(t, "serve", "--data-dir", "x").Join, []string{"a:1", "b:2"})
	}
	for _, text := range []string{`"nats://a,b nats://c"`, `"nats://a,b"  'nats://c' # nats://d`} {
		t.Setenv("HAREPOST_SOURCE", text)
		must.Equal(t, text, parsedServe(t, "serve", "--data-dir", "x").Sources, []string{"nats://a,b", "nats://c"})
	}
}

func TestOnlyTheVariablesThatACommandUsesAreReported(t *testing.T) {
	t.Setenv("HAREPOST_DATA_DIR", "${DATA}")
	t.Setenv("HAREPOST_JOIN_TOKEN", `"hush"`)
	t.Setenv("AWS_SECRET_ACCESS_KEY", `"hush"`)
	must.Equal(t, "the directory of an argument", parsedServe(t, "serve", "--data-dir", "x", "--join-token", "y").DataDir, "x")
	if status, _, stderr := runHere(t, "version"); status != exit.OK || stderr != "" {
		t.Errorf("version: status %d, %s", status, stderr)
	}
	_, _, stderr := runHere(t, "check", "absent.tar")
	if !strings.Contains(stderr, "absent.tar") || strings.Contains(stderr, "HAREPOST_") || !strings.Contains(stderr, "warning: AWS_SECRET_ACCESS_KEY has quotes") {
		t.Errorf("check: %s", stderr)
	}
}

func TestWrongVariableShowsNoSecret(t *testing.T) {
	for name, text := range map[string]string{
		"HAREPOST_EGRESS_PROXY":  `"http://user:hush@127.0.0.1:1`,
		"HAREPOST_EVENTS_URL":    `"https://example.com/hush?a=1&b=2`,
		"HAREPOST_EVENTS_SECRET": `whsec_hush"`,
		"HAREPOST_BACKUP_TO":     `"s3://key:hush@bucket`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, text)
			if status, _, stderr := runHere(t, "serve"); status != exit.Usage || !strings.Contains(stderr, name) || strings.Contains(stderr, "hush") {
				t.Errorf("status %d: %s", status, stderr)
			}
		})
	}
}

func TestNoPartOfAServersURLIsDropped(t *testing.T) {
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	address := cmdtest.RefusingAddr().String()
	socket := cmdtest.SocketDir(t) + "/absent"
	for _, url := range []string{
		"http://user:hush@" + address, "http://" + address + "?key=hush", "http://" + address + "/#hush",
		"unix://user:hush@" + socket, "unix://" + socket + "?key=hush", "unix://" + socket + "#hush",
	} {
		commands := [][]string{{"keys", "list"}, {"apps", "list"}, {"import", "svix", "--token", "t"}, {"bench", "throughput", "--api-key", "k"}, {"health"}}
		if strings.HasPrefix(url, "http://user") {
			commands = commands[:4] // health sends no key, so it sends these
		}
		for _, args := range commands {
			status, _, stderr := runHere(t, append(args, "--url", url)...)
			if status != exit.Usage || !strings.Contains(stderr, "--url") || strings.Contains(stderr, "hush") {
				t.Errorf("%s --url %s: status %d, %s", args, url, status, stderr)
			}
		}
	}
}

func TestHealthReadsTheServersVariablesAsTheServerDoes(t *testing.T) {
	_, env := cmdtest.CannedAPI(t, map[string][]string{"GET /readyz": {`200 {"status":"ready"}`}})
	address := strings.TrimPrefix(env[0], "HAREPOST_URL=http://")
	t.Setenv("HAREPOST_URL", `""`)
	t.Setenv("HAREPOST_LISTEN", `"`+address+`" # the API`)
	t.Setenv("HAREPOST_TLS_CERT", `""`)
	if status, stdout, stderr := runHere(t, "health"); status != exit.OK {
		t.Errorf("status %d: %s%s", status, stdout, stderr)
	}
}

// Only a server that is typed as --url must prove that it is Harepost.
func TestQuotedURLVariableIsNotTakenForAFlag(t *testing.T) {
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	t.Setenv("HAREPOST_URL", `"`+serveAt(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"data":[],"done":true}`) }))+`"`)
	wantRun(t, "apps list", exit.OK)
}
