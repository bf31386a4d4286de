package expected

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"
)

type inner struct {
	Count int64 `json:"count"`
}

type outer struct {
	inner
	Name    string            `json:"name,omitempty"`
	At      time.Time         `json:"at"`
	Data    []byte            `json:"data"`
	Parts   []inner           `json:"parts"`
	Words   map[string]string `json:"words"`
	Last    *inner            `json:"last"`
	Raw     json.RawMessage   `json:"raw"`
	Millis  int64             `json:"millis,string"`
	Share   float64
	Skipped bool `json:"-"`
	hidden  bool
	Within  []outer `json:"within"`
}

func TestAddJSON(t *testing.T) {
	const want = `show: object
show .Share: number
show .at: string
show .count: integer
show .data: string
show .last: may be null, object
show .last.count: integer
show .millis: string
show .name: may be absent, string
show .parts: array
show .parts[]: object
show .parts[].count: integer
show .raw
show .within: array
show .within[]: object
show .words: object
show .words{}: string
`
	items := Items{}
	items.AddJSON("show", reflect.TypeOf(outer{hidden: true}))
	if text := items.String(); text != want {
		t.Errorf("got:\n%swant:\n%s", text, want)
	}
}

func TestAddMetrics(t *testing.T) {
	const page = `# TYPE harepost_sends_total counter
harepost_sends_total{result="accepted"} 12
harepost_sends_total{result="refused"} 0
harepost_destinations 3
harepost_destination_pending{account="a",destination="https://a.example:443 \"x\", y"} 7
harepost_seconds_bucket{le="+Inf"} 1
go_info{version="go1.26"} 1
`
	const want = `harepost_destination_pending: account, destination
harepost_destinations
harepost_seconds_bucket: le
harepost_sends_total: result, result="accepted", result="refused"
`
	items := Items{}
	items.AddMetrics(page)
	if text := items.String(); text != want {
		t.Errorf("got:\n%swant:\n%s", text, want)
	}
}

func TestAddSamples(t *testing.T) {
	const want = `list: object
list .data: array
list .data[]: object
list .data[].id: number|string
list .data[].payload: may be absent, object
list .data[].status: "fail", "success", string
list .next: may be null, number
`
	samples := Samples{Opaque: []string{"payload"}, Enums: []string{"status"}}
	for _, text := range []string{
		`{"data":[{"id":"a","status":"fail","payload":{"total":1}},{"id":2,"status":"success"}],"next":0.5}`,
		`{"data":[],"next":null}`,
	} {
		var value any
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			t.Fatal(err)
		}
		samples.Add("list", value)
	}
	items := Items{}
	items.AddSamples(&samples)
	if text := items.String(); text != want {
		t.Errorf("got:\n%swant:\n%s", text, want)
	}
}
