package engine

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

func TestEveryDoorNamesItsMethods(t *testing.T) {
	source, err := os.ReadFile("doors.go")
	must.NoError(t, err)
	for _, door := range []any{Catalog{}, Messages{}, History{}, Tasks{}, Queues{}, Schedules{}, Receivers{}, Objects[int]{}} {
		kind := reflect.TypeOf(door)
		name := regexp.MustCompile(`^\w+`).FindString(kind.Name())
		comment := regexp.MustCompile(`(//.*\n)+type ` + name + `\b`).Find(source)
		for method := range kind.Field(0).Type.Methods() {
			if !regexp.MustCompile(`[-, ] ` + method.Name + `[,\n]`).Match(comment) {
				t.Errorf("add %s to the comment of %s, because go doc does not list it", method.Name, name)
			}
		}
	}
}

// This creates an application for a customer, gives it an endpoint, and sends it a message.
func ExampleCatalog() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	received := make(chan []byte, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received <- body
	}))
	defer receiver.Close()
	address := netip.MustParseAddrPort(receiver.Listener.Addr().String())

	egress, err := transport.New(transport.Options{EgressAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}})
	check(err)
	defer egress.Close()
	dir, err := os.MkdirTemp("", "harepost")
	check(err)
	defer os.RemoveAll(dir)
	e, err := Open(dir, Options{Transport: egress, Failed: check})
	check(err)
	defer e.Close()

	ctx := context.Background()
	company, err := e.CreateTrustedAccount(ctx, "shop")
	check(err)
	account := company.Account.ID
	app, _, err := e.Catalog().CreateApp(ctx, account, fanout.App{Name: "Acme", UID: "acme"}, false)
	check(err)
	target := Target{URL: receiver.URL, Scheme: "http", Host: address.Addr().String(), Port: address.Port(), URI: "/"}
	_, err = e.Catalog().CreateEndpoint(ctx, account, app.ID, fanout.Endpoint{Target: target, Version: 1})
	check(err)
	_, _, err = e.Messages().Create(ctx, account, "acme", &fanout.Message{EventType: "invoice.paid", Payload: []byte(`{"id":7}`)}, 0, nil)
	check(err)

	fmt.Printf("%s\n", <-received)
	// Output: {"id":7}
}
