package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A server with the variables of the service and of the table passes the image's health check, and
// accepts a token that was made for Svix.
func TestVariablesThatReplaceSvixsWork(t *testing.T) {
	t.Parallel()
	const secret = "the secret that Svix has"
	_, text, _ := strings.Cut(readText(t, manual+"migrating.md"), "### Replace Svix's container")
	text, _, _ = strings.Cut(text, "\n## ")
	text += matchesInFile(t, manual+"migrating.md", `(?s)\n## Svix's variables\n.*`)[0][0]
	address := harnesstest.Address(t)
	values := strings.NewReplacer(`":8071"`, address, "${SVIX_JWT_SECRET", secret, "${HAREPOST_ADMIN_TOKEN", svixuser.AdminToken)
	env := []string{"HAREPOST_DATA_DIR=" + t.TempDir()}
	for _, m := range regexp.MustCompile(`(HAREPOST_\w+)(?:: |=)(\$\{\w+|[^\s\x60]+)`).FindAllStringSubmatch(text, -1) {
		env = append(env, m[1]+"="+values.Replace(m[2]))
	}
	start := func(args ...string) *harness.Process {
		p, err := harness.Start(harness.Command{Args: append([]string{harnesstest.Program(t)}, args...), Env: env})
		must.NoError(t, err)
		t.Cleanup(p.Kill)
		return p
	}
	run := func(args ...string) string {
		t.Helper()
		p := start(args...)
		must.NoError(t, p.Wait(cmdtest.Context(t)))
		if p.ExitCode() != 0 {
			t.Fatalf("%s with %s: %s", args, env, p.Stderr.String())
		}
		return p.Stdout.String()
	}
	help := run("serve", "--help", "all")
	for _, name := range regexp.MustCompile(`HAREPOST_\w+`).FindAllString(text, -1) {
		if !strings.Contains(help, "($"+name+")") {
			t.Errorf("serve does not read %s", name)
		}
	}
	must.NoError(t, start("serve").Ready(cmdtest.Context(t), "http://"+address))
	run("health")
	token := svixuser.SignJWT(secret, "{"+svixuser.ValidClaims+`,"sub":"org_default"}`)
	env = append(env, "HAREPOST_URL=http://"+address, "HAREPOST_API_KEY="+token)
	run("apps", "create", "Shop", "--uid", "shop")
	if link := run("apps", "portal", "shop"); !strings.HasPrefix(link, "https://webhooks.example.com/") {
		t.Errorf("the portal's link is %s", link)
	}
}
