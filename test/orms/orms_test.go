// Package orms tests an outbox whose rows Prisma and GORM insert with their defaults: `make orms`.
package orms

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// deliver calls insert with the URL that a server reads, and checks what arrives.
func deliver(t *testing.T, table, parameters string, insert func(url, target string)) {
	t.Parallel()
	var mu sync.Mutex
	var bodies []string
	receiver, err := harness.NewReceiver("127.0.0.1", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a part is a wrong body
		mu.Lock()
		defer mu.Unlock()
		bodies = append(bodies, string(body))
	}))
	must.NoError(t, err)
	defer receiver.Close()
	db, program := harnesstest.Postgres(t), harnesstest.Program(t)
	create, err := exec.Command(program, "outbox", "sql").Output()
	must.NoError(t, err)
	harnesstest.SQL(t, db.URL(), string(create))

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := harness.NewServer([]string{program}, filepath.Join(t.TempDir(), "data"), "--trusted-accounts", "--egress-allow=127.0.0.1/32",
		"--admin-token=operator-of-the-orms", "--source="+db.URL()+parameters+"&account=shop&table="+table)
	must.NoError(t, err)
	s.AdminToken = "operator-of-the-orms"
	defer s.Kill()
	must.NoError(t, s.Start(ctx))
	account, err := s.CreateAccount(ctx, "shop")
	must.NoError(t, err)
	api, err := s.Client(account.APIKey)
	must.NoError(t, err)
	_, err = api.CreateApp(ctx, client.App{Name: "Acme", UID: "acme"})
	must.NoError(t, err)
	_, err = api.CreateEndpoint(ctx, "acme", client.Endpoint{URL: receiver.URL()}, client.EndpointOptions{TrustURL: true})
	must.NoError(t, err)

	insert(db.URL()+parameters, receiver.URL())
	want := []string{`{"n":1}`, `{"n":2}`, `{"n":3}`, `{"send":"é"}`}
	var got []string
	var sources []client.Source
	err = harness.Poll(ctx, 50*time.Millisecond, func() (_ bool, err error) {
		sources, err = api.Sources(ctx)
		left := harnesstest.SQL(t, db.URL(), "SELECT id FROM "+table)
		mu.Lock()
		defer mu.Unlock()
		got = slices.Sorted(slices.Values(bodies))
		return err == nil && len(got) >= len(want) && len(left) == 0 && sources[0].Accepted >= int64(len(want)), err
	})
	if err != nil || !slices.Equal(got, want) || sources[0].Accepted != int64(len(want)) {
		t.Errorf("%q have arrived from %+v: %v", got, sources, err)
	}
}

func TestRowsOfPrismaAreDelivered(t *testing.T) {
	deliver(t, "harepost_outbox", "&schema=public&pgbouncer=true&connection_limit=1", func(url, target string) {
		if output, err := exec.CommandContext(t.Context(), "node", "prisma/insert.js", url, target).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
	})
}

// An Outbox has no tags, so GORM inserts the zero key, and an empty app, traceparent and error.
type Outbox struct {
	ID          uint
	Key         uuid.UUID
	App         string
	Request     string
	Traceparent string
	CreatedAt   time.Time
	Error       string
}

func TestRowsOfGORMAreDelivered(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"harepost_outbox", "outboxes"} { // GORM creates the second
		t.Run(table, func(t *testing.T) {
			deliver(t, table, "&TimeZone=UTC", func(url, target string) {
				db, err := gorm.Open(postgres.Open(url))
				must.NoError(t, err)
				if table == "outboxes" {
					must.NoError(t, db.AutoMigrate(&Outbox{}))
				}
				send, err := json.Marshal(map[string]any{"target": target, "body": map[string]string{"send": "é"}})
				must.NoError(t, err)
				rows := []Outbox{{Request: string(send)}}
				for n := range 3 {
					rows = append(rows, Outbox{App: "acme", Request: fmt.Sprintf(`{"eventType":"paid","payload":{"n":%d}}`, n+1)})
				}
				must.NoError(t, db.Table(table).Create(&rows).Error)
			})
		})
	}
}
