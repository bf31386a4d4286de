package envvar

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestRuleReadsWhatWasMeantOrExplains(t *testing.T) {
	const same = "\x00"
	for _, c := range []struct {
		kind             Kind
		text, want, note string // note is in the warning, or in the error if want is empty
	}{
		{Word, `"0 3 * * 1,5" # "weekdays"`, "0 3 * * 1,5", ""},
		{Word, `"1h","6h"`, "1h,6h", ""},
		{Word, "7\t#seven", "7", ""},
		{Word, `""`, "", ""},
		{Word, "# none", "", ""},
		{Word, `"a" "b"`, "", "quotation mark"},
		{Word, "$POD_IP:7400", "", "reference"},
		{Word, "n1.$NAMESPACE.svc:7400", "", "reference"},

		{URL, `'https://h/a#b?q="c"'`, `https://h/a#b?q="c"`, ""},
		{URL, "https://u:pa$$w0rd$X@h/a?$filter=b,c", same, ""},
		{URL, "https://u:${PASSWORD}@h", same, "reference"},
		{URL, "s3://bucket/$(POD)", same, "reference"},
		{URL, "http://$(NODE):4318", "", "reference"},
		{URL, "s3://$BUCKET/a", "", "reference"},

		{Path, "/home/o'brien/a#b/c$d", same, ""},
		{Path, `\\server\c$\data`, same, ""},
		{Path, `./"/data"`, same, ""},
		{Path, `"/disk #2" # fast`, "/disk #2", ""},
		{Path, "/data # fast", "/data", ""},
		{Path, "/disk #2", "", "may begin a comment"},
		{Path, `"/a"/"b"`, "", "quotation mark"},
		{Path, "$HOME/data", "", "reference"},
		{Path, `%ProgramData%\harepost`, "", "reference"},
		{Path, `"~/data"`, "", "only a shell"},

		{Name, `"Team #1" # ours`, "Team #1", ""},
		{Name, "Team #1", same, "has a #"},
		{Name, "the Smiths'", same, "quotation mark"},
		{Name, `"a=b,c=d"`, "a=b,c=d", ""},
		{Name, `a=b,c="d"`, same, ""},

		{Text, "{\"a\": \"${b} # c\"}\n", same, ""},
		{Text, `"a JSON string"`, same, "quotes"},

		{Token, "a$b#c'd\r\n", same, ""},
		{Token, "$2a$10$hash", same, ""},
		{Token, `"hush" # ours`, same, "quotes"},
		{Token, `""`, "", "not set"},
		{Secret, "hush\r", same, "white space"},
		{Secret, "-----BEGIN\nhush\n-----END\n", same, ""},
	} {
		got, warning, err := Rule{Kind: c.kind}.Read(c.text)
		if err != nil {
			got, warning = "", err.Error()
		}
		if want := strings.Replace(c.want, same, c.text, 1); got != want || !strings.Contains(warning, c.note) || (warning == "") != (c.note == "") {
			t.Errorf("kind %d, %q: %q and %q, want %q and %q", c.kind, c.text, got, warning, want, c.note)
		}
	}
}

// warningOf runs Tidy, and returns its warning about a variable.
func warningOf(name string) string {
	for _, w := range Tidy() {
		if w.Variable == name {
			return w.Text
		}
	}
	return ""
}

func TestTidyUnquotesTheVariablesOfLibraries(t *testing.T) {
	for name := range strings.FieldsSeq(`AWS_REGION AWS_DEFAULT_REGION AWS_PROFILE AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3 AWS_CA_BUNDLE AWS_ROLE_ARN
		AWS_SHARED_CREDENTIALS_FILE AWS_WEB_IDENTITY_TOKEN_FILE AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE AWS_EC2_METADATA_DISABLED
		OTEL_EXPORTER_OTLP_ENDPOINT OTEL_EXPORTER_OTLP_HEADERS OTEL_EXPORTER_OTLP_CERTIFICATE OTEL_SERVICE_NAME OTEL_SDK_DISABLED
		PGHOST PGUSER PGSSLMODE PGSSLROOTCERT PGPASSFILE HTTPS_PROXY http_proxy NO_PROXY SSL_CERT_FILE TZ`) {
		t.Setenv(name, "\"a\" # b\r")
		must.Equal(t, name, []string{warningOf(name), os.Getenv(name)}, []string{"", "a"})
		t.Setenv(name, `"a`)
		if !strings.Contains(warningOf(name), "quotation mark") {
			t.Errorf("%s has no warning of a single quote", name)
		}
	}
}

func TestTidyKeepsSecretsAndWhatItDoesNotKnow(t *testing.T) {
	for name := range strings.FieldsSeq("AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_CONTAINER_AUTHORIZATION_TOKEN PGPASSWORD PGSSLPASSWORD PGDATA") {
		t.Setenv(name, `"hush"`)
		must.Equal(t, "a warning for "+name, warningOf(name) != "", name != "PGDATA")
		must.Equal(t, name, os.Getenv(name), `"hush"`)
	}
	file := filepath.Join(t.TempDir(), "ca # 2")
	must.NoError(t, os.WriteFile(file, nil, 0o600))
	t.Setenv("SSL_CERT_FILE", file)
	must.Equal(t, "a file that exists", []string{warningOf("SSL_CERT_FILE"), os.Getenv("SSL_CERT_FILE")}, []string{"", file})
}

func TestTidyAppliesAQuotedSettingOfTheRuntime(t *testing.T) {
	before := debug.SetGCPercent(100)
	t.Setenv("GOGC", `"250"`)
	Tidy()
	must.Equal(t, "the percentage", debug.SetGCPercent(before), 250)
}

func TestTidyReportsANameThatNoProgramReads(t *testing.T) {
	for _, name := range []string{"export HAREPOST_BACKUP_TO", "\ufeffHAREPOST_BACKUP_TO", "HAREPOST_BACKUP_TO ", `"HAREPOST_BACKUP_TO`, "export AWS_REGION"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "a")
			if warning := warningOf("HAREPOST_BACKUP_TO") + warningOf("AWS_REGION"); !strings.Contains(warning, "is ignored") {
				t.Errorf("the warning is %q", warning)
			}
		})
	}
}

func FuzzRuleKeepsSecretsAndNeverPanics(f *testing.F) {
	f.Add(`"a", 'b' # c`)
	f.Add("#\u00a0“$(A)")
	f.Fuzz(func(t *testing.T, text string) {
		for kind := Word; kind <= Secret; kind++ {
			for _, separator := range []string{"", ",", " "} {
				value, warning, err := Rule{Kind: kind, Separator: separator}.Read(text)
				if kind >= Text && (err != nil || value != text && (value != "" || warning == "")) {
					t.Errorf("kind %d changes %q to %q: %v", kind, text, value, err)
				}
			}
		}
	})
}
