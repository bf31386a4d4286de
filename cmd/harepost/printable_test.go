package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

// hidden holds characters that must be escaped before they reach a terminal.
const hidden = "\x1b\u009b\u202e\u200b\U000e0041"

// Commands escape hidden characters in any response, and the escaping preserves --json values.
func TestCommandsEscapeHiddenCharacters(t *testing.T) {
	t.Parallel()
	quoted, err := json.Marshal("a" + hidden)
	if err != nil {
		t.Fatal(err)
	}
	text := string(quoted)
	summary := `{"queue_id":"hr_1","target":` + text + `,"method":"POST","status":` + text + `,"created_at":"2026-06-10T14:22:10Z","updated_at":"2026-06-10T14:22:10Z","attempts":1}`
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/deliveries":
			io.WriteString(w, `{"data":[`+summary+`],"next_cursor":null,"warnings":[`+text+`]}`)
		case "/v1/deliveries/hr_1":
			io.WriteString(w, strings.Replace(summary, `"attempts":1`, `"labels":[`+text+`],"attempts":[{"attempt":1,"outcome":"failed","error":`+text+`}]`, 1))
		default:
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, `{"error":`+text+`,"detail":`+text+`}`)
		}
	})))
	defer server.Close()
	for _, args := range [][]string{
		{"deliveries", "list"}, {"deliveries", "get", "hr_1"}, {"deliveries", "replay", "hr_2", "hr_3"}, {"send", "https://a.example/"}, {"domains", "list"},
	} {
		for _, flags := range [][]string{nil, {"--json"}} {
			_, stdout, stderr := runHere(t, append(append(args, "--api-key", "k", "--url", server.URL), flags...)...)
			if strings.ContainsAny(stdout+stderr, hidden) || !strings.Contains(stdout+stderr, "200b") {
				t.Errorf("%q: %+q\n%+q", args, stdout, stderr)
			}
			if flags != nil && stdout != "" {
				var v any
				if err := json.Unmarshal([]byte(stdout), &v); err != nil {
					t.Errorf("%q: %v in %s", args, err, stdout)
				} else if again, _ := json.Marshal(v); !strings.Contains(string(again), strings.Trim(text, `"`)) {
					t.Errorf("%q: %s decodes to a different value", args, stdout)
				}
			}
		}
	}
}
