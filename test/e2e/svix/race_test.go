package svix

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// raceProgram builds the program with the race detector, which takes minutes.
func raceProgram(t *testing.T) string {
	t.Helper()
	harnesstest.Need(t, "gcc")
	program := filepath.Join(t.TempDir(), "harepost")
	build := exec.CommandContext(t.Context(), "go", "build", "-race", "-tags=pebblegozstd", "-pgo=off", "-ldflags=-w", "-o", program, "../../../cmd/harepost")
	build.Env = append(os.Environ(), "CGO_ENABLED=1")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", build, err, output)
	}
	return program
}

// A numberReceiver records the numbers in bodies. It fails the first request with every tenth number.
type numberReceiver struct {
	seen, received sync.Map // by number
}

var numberInBody = regexp.MustCompile(`"number":(\d+)`)

func (r *numberReceiver) handle(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	m := numberInBody.FindSubmatch(body)
	if err != nil || m == nil {
		return
	}
	number := string(m[1])
	if _, again := r.seen.LoadOrStore(number, true); !again && strings.HasSuffix(number, "0") {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	r.received.Store(number, true)
}

// The packages' tests look for races in each part. This one looks at the parts as the program wires them.
func TestReleaseCheckMixedLoadOnInstrumentedClusterHasNoDataRace(t *testing.T) {
	var receiver numberReceiver
	target := svixuser.Listen(t, receiver.handle)
	var exports atomic.Int64
	collector := svixuser.Listen(t, func(http.ResponseWriter, *http.Request) { exports.Add(1) })
	c := newCluster(t, raceProgram(t), svixuser.Retries("1s,1s,1s,1s,1s,1s,1s,1s"), svixuser.EncryptionFlag(t),
		"--events-url", target, "--backup-to", t.TempDir())
	for _, n := range c.Nodes {
		n.Env = []string{"GORACE=halt_on_error=1", "OTEL_EXPORTER_OTLP_ENDPOINT=" + collector, "OTEL_BSP_SCHEDULE_DELAY=100"}
	}
	t.Cleanup(func() {
		for _, n := range c.Nodes {
			if _, report, found := strings.Cut(n.Process.Stderr.String(), "WARNING: DATA RACE"); found {
				t.Errorf("%s has a data race:%s", n.ID, report)
			}
		}
	})
	must.NoError(t, c.Start(cmdtest.Context(t)))

	org := c.org(c.Nodes[0])
	account := org.Admin().Post("/v1/accounts", `{"name":"shop","trusted":true}`).Is(201)
	user := org.Root().As(account.Text("api_key"))
	app := user.Org().NewApp()
	endpoint := app.NewEndpoint(target)
	app.NewEndpoint(target+"/ordered").Put("/order", `{"ordered":true}`).Is(204)
	app.NewEndpoint(target+"/filtered").Put("/filter", `{"filter":{"data":{"number":{"$neq":3}}}}`).Is(204)
	scripted := app.NewEndpoint(target + "/scripted")
	scripted.Patch("/transformation", wrappingScript).Is(204)
	user.Post("/v1/queues", `{"name":"jobs","parallelism":4}`).Is(201)
	user.Patch("/v1/default-policy", `{"max_attempts":20,"base_delay_ms":100}`).Is(200)
	schedule := user.Post("/v1/schedules", `{"cron":"@yearly","send":{"target":%q}}`, target).Is(201).Text("id")

	// In each request, # stands for a new number. A body that has one must arrive.
	type request struct {
		as                 svixuser.Resource
		method, path, body string
	}
	send := func(members string) string {
		return fmt.Sprintf(`{"target":%q,"body":{"number":#}%s}`, target, members)
	}
	portal := app.As(app.CustomerToken())
	mix := []request{
		{user, "POST", "/v1/send", send(`,"sign":true,"idempotency_key":"key-#"`)},
		{user, "POST", "/v1/send", send(`,"ordering_key":"a"`)},
		{user, "POST", "/v1/send", send(`,"queue":"jobs"`)},
		{user, "POST", "/v1/send", send(`,"delay_ms":50,"callback":{"target":` + strconv.Quote(target) + `}`)},
		{user, "POST", "/v1/send/batch", "[" + send("") + "," + send("") + "]"},
		{user, "POST", "/v2/publish/" + target, `{"number":#}`},
		{app, "POST", "/msg", `{"eventType":"a","eventId":"event-#","payload":{"number":#}}`},
		{user, "POST", "/v1/schedules/" + schedule + "/run", ""},
		{endpoint, "PATCH", "", `{"description":"change #"}`},
		{portal, "GET", "/msg", ""},
		{endpoint, "GET", "/stats", ""},
		{user, "GET", "/v1/deliveries", ""},
		{user, "GET", "/v1/destinations?urls=true", ""},
		{user, "GET", "/v1/search?q=event-#", ""},
		{user, "GET", "/v2/logs", ""},
		{org.Admin(), "GET", "/v1/stats", ""},
		{org.Admin(), "GET", "/metrics", ""},
	}
	const senders, rounds = 6, 5
	var numbers atomic.Int64
	var accepted sync.Map // by number
	// play sends the mix through all nodes, while disturb runs.
	play := func(disturb func()) {
		var sending sync.WaitGroup
		defer sending.Wait()
		for sender := range senders {
			sending.Go(func() {
				for i := range rounds * len(mix) {
					r, number := mix[(i+sender)%len(mix)], fmt.Sprint(numbers.Add(1))
					fill := strings.NewReplacer("#", number).Replace
					res, err := r.as.Via(c.Nodes[sender%len(c.Nodes)].Address).Try(r.method, fill(r.path), fill(r.body), "Upstash-Retry-Delay", "100")
					switch {
					case err != nil || res.Status >= 300 && res.Status != 429 && res.Status != 503:
						t.Errorf("%s: %d %s, %v", res.Request, res.Status, res.Body, err)
						return
					case res.Status < 300 && strings.Contains(r.body, `"number"`):
						accepted.Store(number, true)
					}
				}
			})
		}
		disturb()
	}
	play(func() {
		svixuser.WaitFor(t, "a backup after the scheduled one", func() bool { return org.Admin().Get("/v1/backup").Status == 200 })
		for _, n := range c.Nodes {
			must.NoError(t, n.Process.Signal(syscall.SIGHUP))
		}
	})
	play(func() {
		_, followers := c.roles()
		must.NoError(t, c.Transfer(cmdtest.Context(t), followers[0]))
	})
	play(func() { user.Post("/v1/dead-letters/replay", `{"filter":{"label":"none"}}`).Is(202) })

	count := 0
	for number := range accepted.Range {
		count++
		svixuser.WaitFor(t, fmt.Sprint("number ", number), func() bool { _, found := receiver.received.Load(number); return found })
	}
	svixuser.WaitFor(t, "a script's result", func() bool { return scripted.Read("/stats").Object["success"] != 0.0 })
	must.Equal(t, "sends were accepted and spans exported", count >= senders*rounds*7 && exports.Load() > 0, true)
	must.NoError(t, c.Stop(cmdtest.Context(t)))
}
