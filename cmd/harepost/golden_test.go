package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// Each script lists commands with the API's responses ("<"), the expected requests (">"), standard
// output ("|"), standard error ("!") and exit status ("="). HAREPOST_GOLDEN=write updates the
// scripts.
func TestCommandsMatchGoldenScripts(t *testing.T) {
	scripts, err := filepath.Glob("testdata/commands/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".txt"), func(t *testing.T) { playScript(t, script) })
	}
}

func playScript(t *testing.T, script string) {
	text, err := os.ReadFile(script)
	if err != nil {
		t.Fatal(err)
	}
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{}}
	server := httptest.NewServer(api)
	defer server.Close()
	var played strings.Builder
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "< "):
			request, answer, _ := strings.Cut(line[2:], " => ")
			api.ResponsesByRoute[request] = append(api.ResponsesByRoute[request], answer)
			fmt.Fprintln(&played, line)
		case strings.HasPrefix(line, "$ "):
			fmt.Fprintln(&played, line)
			playCommand(t, &played, server.URL, api, line[2:])
			clear(api.ResponsesByRoute)
		case line == "" || strings.HasPrefix(line, "#"):
			fmt.Fprintln(&played, line)
		}
	}
	if os.Getenv("HAREPOST_GOLDEN") == "write" {
		cmdtest.WriteFile(t, script, []byte(played.String()))
		return
	}
	if played.String() != string(text) {
		t.Errorf("output differs from %s; run with HAREPOST_GOLDEN=write to update it. Got:\n%s", script, played.String())
	}
}

// scriptWord matches one word of a command: space-separated or in single quotes.
var scriptWord = regexp.MustCompile(`'[^']*'|\S+`)

func playCommand(t *testing.T, played *strings.Builder, url string, api *cmdtest.CannedServer, command string) {
	var args []string
	input := ""
	for _, word := range scriptWord.FindAllString(command, -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	if before, after, ok := strings.Cut(command, " <<< "); ok {
		args = args[:len(scriptWord.FindAllString(before, -1))]
		input = strings.ReplaceAll(strings.Trim(after, "'"), `\n`, "\n")
	}
	for name, value := range map[string]string{"HAREPOST_URL": url, "HAREPOST_API_KEY": "hp_live_test", "HAREPOST_ADMIN_TOKEN": "test-token"} {
		t.Setenv(name, value)
	}
	var out, errs bytes.Buffer
	status := run(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(input), Out: &out, Err: &errs}, args)
	for _, asked := range api.TakeRequests() {
		fmt.Fprintf(played, "> %s\n", maskTimes(strings.ReplaceAll(asked, "\n", `\n`)))
	}
	for _, stream := range []struct{ mark, text string }{{"|", out.String()}, {"!", errs.String()}} {
		for line := range strings.Lines(strings.ReplaceAll(stream.text, url, "URL")) {
			fmt.Fprintf(played, "%s %s\n", stream.mark, maskTimes(strings.TrimSuffix(line, "\n")))
		}
	}
	fmt.Fprintf(played, "= %d\n", status)
}

var (
	relativeTime = regexp.MustCompile(`\((now|in \d+ \w+|\d+ \w+ ago)\)`)
	nearbyTime   = regexp.MustCompile(`20(2[6-9]|[3-9]\d)-\d\d-\d\dT[0-9:.%A]+Z`)
)

// maskTimes replaces text that depends on the current time. Scripted times are in 2025.
func maskTimes(line string) string {
	line = relativeTime.ReplaceAllString(line, "(RELATIVE)")
	return nearbyTime.ReplaceAllString(line, "NOW")
}

// The responses in the scripts must be valid JSON.
func TestGoldenResponsesAreValidJSON(t *testing.T) {
	scripts, _ := filepath.Glob("testdata/commands/*.txt")
	for _, script := range scripts {
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if _, answer, ok := strings.Cut(line, " => "); ok && strings.HasPrefix(line, "< ") {
				if _, body, _ := strings.Cut(strings.TrimSpace(answer), " "); body != "" && !json.Valid([]byte(body)) {
					t.Errorf("%s: %s", script, line)
				}
			}
		}
	}
}
