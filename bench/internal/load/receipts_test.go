package load

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/test/must"
)

func TestReceiptsOfBatchesHaveEachSendsKeyAndID(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var sends []struct{ Body json.RawMessage }
		if err := json.NewDecoder(r.Body).Decode(&sends); err != nil {
			t.Error(err)
		}
		results := []string{`{"error":"overloaded","status":503}`}
		for _, s := range sends[1:] {
			m, _ := mark.Read(s.Body)
			results = append(results, fmt.Sprintf(`{"queue_id":"%s %d","status":"queued"}`, r.Header.Get("Authorization"), m.Sequence))
		}
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
	}))
	defer server.Close()
	o := Options{
		URL: server.URL, Keys: []string{"a", "b"}, Targets: []string{"http://127.0.0.1:1/"}, Connections: 2, Batch: 3,
		Payload: FixedSize(100), Rate: ConstantRate(600), Duration: 50 * time.Millisecond, Receipts: filepath.Join(t.TempDir(), "receipts"),
	}
	result, err := Generate(t.Context(), o, nil)
	must.NoError(t, err)
	receipts, err := ReadReceipts(o.Receipts, func(sequence uint32) bool { return sequence != 1 })
	must.NoError(t, err)
	if len(receipts) != int(result.Accepted)-1 || len(receipts) < 3 {
		t.Errorf("%d receipts for %d sends, want all but one", len(receipts), result.Accepted)
	}
	for _, r := range receipts {
		if want := fmt.Sprintf("Bearer %s %d", o.Keys[r.Key], r.Sequence); r.ID != want {
			t.Errorf("%+v, want the id %q", r, want)
		}
	}
}
