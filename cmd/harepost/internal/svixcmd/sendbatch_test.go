package svixcmd

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func TestLineInLatin1IsRefusedAlone(t *testing.T) {
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusAccepted)
		w.Write([]byte(`{"results":[{"id":"msg_1"}]}`))
	})))
	defer server.Close()
	lines, err := batchfile.NewReader(strings.NewReader("{\"payload\":{\"name\":\"M\xfcller\"}}\n{}\n")).Next()
	must.NoError(t, err)
	results, err := messageBatches{remote.API{Base: server.URL, HTTP: server.Client()}, "/api/v1/msg/batch"}.Submit(t.Context(), lines)
	must.NoError(t, err)
	must.Equal(t, "the results", []string{results[0].Err.Error(), results[1].ID}, []string{"400 invalid UTF-8: save the file as UTF-8", "msg_1"})
}

func TestViolationsAreWordedForTheFile(t *testing.T) {
	for want, v := range map[string][2]string{
		`event_type is not a known field: did you mean "eventType"?`:              {"event_type", `is not a known field: did you mean "messages[12].eventType"?`},
		"app cannot be combined with the argument <app>: leave out that argument": {"app", "is not a known field: remove it"},
		"it must be an object": {"", "must be an object"},
	} {
		must.Equal(t, "the text", describeViolation(v[0], v[1]), want)
	}
}
