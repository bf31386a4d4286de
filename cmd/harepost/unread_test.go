package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/must"
)

// runAmong runs a command that checks the names in environ. It returns the status and all output.
func runAmong(t *testing.T, environ []string, args ...string) (status int, output string) {
	var text strings.Builder
	status = run(&terminal.Shell{Ctx: t.Context(), Out: &text, Err: &text, Environ: environ}, args)
	return status, text.String()
}

func checkAmong(t *testing.T, environ ...string) (status int, output string) {
	return runAmong(t, environ, "serve", "--check", "--data-dir", "x")
}

func TestServeRefusesAVariableThatNoCommandReads(t *testing.T) {
	t.Parallel()
	for pair, near := range map[string]string{
		"HAREPOST_RETAIN_MESSAGES=hush":    "HAREPOST_RETENTION_MESSAGES",
		"HAREPOST_LANE_CONCURRENCY=hush":   "HAREPOST_DESTINATION_CONCURRENCY",
		"HAREPOST_ENCRYPTION_KEYFILE=hush": "HAREPOST_ENCRYPTION_KEY_FILE",
		"HAREPOST_MEMORY_LIMIT=hush":       "HAREPOST_MEMORY_BUDGET_BYTES",
		"HAREPOST_BACKUP_DIR=":             "HAREPOST_BACKUP_TO",
		"HAREPOST_data_dir=hush":           "HAREPOST_DATA_DIR",
		"HAREPOST_ENCRYPTON_KEY=hush":      "HAREPOST_ENCRYPTION_KEY_FILE",
		"HAREPOST_EVENT_SECRET=hush":       "HAREPOST_EVENTS_SECRET",
		"HAREPOST_JWT_SECRET=hush":         "HAREPOST_SVIX_JWT_SECRET",

		// These may be guesses, but no setting is near.
		"HAREPOST_INBOX_SECRET=hush": "",
		"HAREPOST_MASTER_KEY=hush":   "",
		"HAREPOST_S3_BUCKET=hush":    "",
		"HAREPOST_DATABASE_URL=hush": "",
		"HAREPOST_KEYS_FILE=hush":    "",
		"HAREPOST_BACKUPDIR=hush":    "",
		"HAREPOST_PEERS=hush":        "",
		"HAREPOST_OUTBOX_URL=hush":   "",

		// These resemble the variables of a service.
		"HAREPOST_PORT=8080":    "",
		"HAREPOST_NODE_NAME=n1": "HAREPOST_NODE_ID",
	} {
		name, _, _ := strings.Cut(pair, "=")
		want := "harepost: no command reads the variable " + name + ": remove or rename it"
		if near != "" {
			want += `; did you mean "` + near + `"?`
		}
		if status, output := checkAmong(t, pair); status != exit.Usage || !strings.HasPrefix(output, want+"\n") || strings.Contains(output, "hush") {
			t.Errorf("%s: status %d, %s", pair, status, output)
		}
	}
}

func TestServeAcceptsAVariableThatCannotBeASetting(t *testing.T) {
	t.Parallel()
	environ := []string{"export HAREPOST_VERSION=1"}
	for name := range strings.FieldsSeq(`VERSION IMAGE IMAGE_TAG TAG ENABLED ENV_MODE SIGNING_SECRET SIGNING_SECRET_FILE WEBHOOK_SECRET SECRET
		TOKEN APIKEY API_URL BASE_URL CALLBACK_URL APP_ID APP_NAME ENDPOINT_ID EVENT_TYPE QUEUE`) {
		environ = append(environ, "HAREPOST_"+name+"=1")
	}
	if status, output := checkAmong(t, environ...); status != exit.OK {
		t.Errorf("status %d, %s", status, output)
	}
}

func TestDevServerRefusesAMisspeltKeyOrSecret(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"APIKEY": `did you mean "HAREPOST_API_KEY"?`, "SIGNING_SECERT": `did you mean "HAREPOST_SIGNING_SECRET"?`,
		"API_KEY": "are valid", "SIGNING_SECRET": "are valid", "API_URL": "are valid", "WEBHOOK_SECRET": "are valid",
	} {
		if _, output := runAmong(t, []string{"HAREPOST_" + name + "=1"}, "serve", "--check", "--dev", "--data-dir", "x"); !strings.Contains(output, want) {
			t.Errorf("%s: %s", name, output)
		}
	}
}

func TestServeRefusesANameWithTextAroundIt(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"export %s=hush", "\ufeff%s=hush", "%s =hush", `"%s=hush"`, "%s: hush=="} {
		pair := strings.Replace(form, "%s", "HAREPOST_ADMIN_TOKEN", 1)
		status, output := checkAmong(t, pair)
		if status != exit.Usage || !strings.Contains(output, "HAREPOST_ADMIN_TOKEN has other characters") || strings.Contains(output, "hush") {
			t.Errorf("%q: status %d, %s", pair, status, output)
		}
	}
}

func TestUnreadVariablesStopServeAndTheCommandThatTheyAreNear(t *testing.T) {
	t.Parallel()
	environ := []string{"HAREPOST_DATADIR=x", "HAREPOST_LISTN=x", "HAREPOST_JSOM=true"}
	for line, want := range map[string]struct {
		status int
		text   string
	}{
		"serve":           {exit.Usage, "\"HAREPOST_DATA_DIR\"?\nno command reads the variable HAREPOST_LISTN"}, // all of them, before the missing flag
		"serve --help":    {exit.OK, "--data-dir"},
		"version":         {exit.Usage, `HAREPOST_JSOM: remove or rename it; did you mean "HAREPOST_JSON"?`},
		"completion bash": {exit.OK, "complete"},
	} {
		if status, output := runAmong(t, environ, strings.Fields(line)...); status != want.status || !strings.Contains(output, want.text) {
			t.Errorf("%s: status %d, %s", line, status, output)
		}
	}
}

func TestServeAcceptsTheVariablesOfServices(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"HAREPOST", "HAREPOST_HEADLESS", "HAREPOST_INBOX", "HAREPOST_V1.2"} {
		var environ []string
		for _, pair := range []string{
			// Kubernetes
			"SERVICE_HOST=10.96.0.7", "SERVICE_PORT=8080", "SERVICE_PORT_HTTP_API=8080", "PORT=tcp://10.96.0.7:8080",
			"PORT_8080_TCP=tcp://[fd00::7]:8080", "PORT_8080_TCP_PROTO=tcp", "PORT_53_UDP_PORT=53", "PORT_9_SCTP_ADDR=10.96.0.7",
			// only Docker's links
			"NAME=/new/harepost", "PORT_8080_TCP_START=tcp://172.17.0.2:8080", "PORT_8080_TCP_PORT_END=8082", "ENV_HAREPOST_DATA_DIR=/data",
		} {
			environ = append(environ, service+"_"+pair)
		}
		if status, output := checkAmong(t, environ...); status != exit.OK {
			t.Errorf("status %d, %s", status, output)
		}
	}
}

func TestServeAcceptsEveryVariableOfTheManualAndTheDeployments(t *testing.T) {
	t.Parallel()
	environ := []string{"HAREPOST_TEST_EMPTY_DISK=true"} // which bench and demo set
	for _, pattern := range []string{"README.md", "docs/*.md", "deploy/Dockerfile", "deploy/*/*.*", "deploy/helm/harepost/*.yaml", "deploy/helm/harepost/*/*.yaml"} {
		files, _ := filepath.Glob("../../" + pattern)
		must.Equal(t, "there are files "+pattern, len(files) > 0, true)
		for _, file := range files {
			text, err := os.ReadFile(file)
			must.NoError(t, err)
			for _, name := range regexp.MustCompile(`\bHAREPOST_\w+`).FindAllString(string(text), -1) {
				environ = append(environ, name+"=")
			}
		}
	}
	slices.Sort(environ)
	if status, output := checkAmong(t, slices.Compact(environ)...); status != exit.OK {
		t.Errorf("status %d, %s", status, output)
	}
}
