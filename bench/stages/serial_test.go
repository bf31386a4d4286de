package stages

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestSerialSectionsCountOnlyTimeInsideThem(t *testing.T) {
	const (
		applier    = ours + "engine.(*committer).runApplier"
		dispatcher = ours + "engine/internal/delivery/dispatch.(*Dispatcher)."
		resolver   = ours + "transport.(*resolver)."
	)
	m := newProfileBuilder("cpu", "nanoseconds")
	m.sample(1*time.Second, "runtime.memmove", applier)
	m.sample(2*time.Second, ours+"scheduler.(*Scheduler).Add+"+dispatcher+"Accepted", applier)                       // in both, and once in each
	m.sample(5*time.Second, "internal/sync.(*Mutex).lockSlow", "sync.(*Mutex).Lock", dispatcher+"Accepted", applier) // it delays only the applier
	m.sample(8*time.Second, "runtime.futex", dispatcher+"take", dispatcher+"work")
	m.sample(16*time.Second, dispatcher+"takeSomethingElse", dispatcher+"work")
	m.sample(4*time.Second, resolver+"run")
	m.sample(64*time.Second, syscall6, resolver+"lookup", resolver+"run")
	b, err := Read(bytes.NewReader(m.bytes(t)))
	must.NoError(t, err)
	columns := []Column{{"known", *b, 100 * time.Microsecond}, {"unknown", *b, 0}}

	var text strings.Builder
	must.NoError(t, WriteText(&text, columns))
	const want = `
serial section         | A     µs   share   max/s  | B     µs   share   max/s  |  change
applier                |      8.0   8.0 %  125000  |        -   8.0 %       -  |       -
scheduler lock         |     10.0  10.0 %  100000  |        -  10.0 %       -  |       -
DNS cache lock         |      4.0   4.0 %  250000  |        -   4.0 %       -  |       -
`
	if !strings.Contains(text.String(), want) {
		t.Errorf("%s\nis not in\n%s", want, &text)
	}
	var encoded bytes.Buffer
	var got []profiled
	must.NoError(t, WriteJSON(&encoded, columns))
	must.NoError(t, json.Unmarshal(encoded.Bytes(), &got))
	must.Equal(t, "the first section", got[0].Serial[0], Serial{"applier", 0.08, 8, 125_000})
}
