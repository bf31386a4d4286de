//go:build unix

package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
)

// With 256 descriptors, idle clients and a slow target, storage can still create files.
func TestStorageKeepsDescriptorsUnderLowLimit(t *testing.T) {
	t.Parallel()
	const slowSends = 300
	release := make(chan struct{})
	respond := sync.OnceFunc(func() { close(release) })
	defer respond()
	var arrived atomic.Int64
	target := startReceiver(t, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		arrived.Add(1)
		<-release
	})
	s := newServer(t, "--dev")
	s.Program = append([]string{"sh", "-c", `ulimit -n 256 && exec "$@"`, "sh"}, s.Program...)
	s.start()
	api, err := client.New(s.URL, s.devKey(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer api.CloseIdleConnections()
	send := func(members string) {
		t.Helper()
		until(t, "a send is accepted", func() (bool, string) {
			results, err := api.SendLines(cmdtest.Context(t), []byte(sendBody(target.URL(), members)))
			if logs := s.logs(); !s.Running() || strings.Contains(logs, "too many open files") {
				t.Fatalf("descriptors ran out:\n%s", logs)
			}
			return err == nil && results[0].Err == nil, fmt.Sprint(results, err)
		})
	}
	for i := range slowSends {
		send(fmt.Sprintf(`"flow_key":"f%d"`, i))
	}
	noise := make([]byte, 700<<10)
	for range 100 { // enough for new log segments and state tables
		for range 4 {
			c, err := net.Dial("tcp", s.Address)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
		}
		rand.Read(noise)
		send(`"delay_ms":3600000,"body":"` + base64.StdEncoding.EncodeToString(noise) + `"`)
	}
	respond()
	until(t, "every slow send arrives", func() (bool, string) { return arrived.Load() >= slowSends, fmt.Sprint(arrived.Load()) })
	if logs := s.logs(); !s.Running() || !strings.Contains(logs, "so they are lowered") {
		t.Errorf("want a running server that has logged its lower limits:\n%s", logs)
	}
}
