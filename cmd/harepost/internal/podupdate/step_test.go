package podupdate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

var readyBefore = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

const (
	longReady = `"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2027-01-04T12:00:00Z"}]}`
	unready   = `"conditions": [{"type": "Initialized", "status": "True"}, {"type": "Ready", "status": "False"}]`
)

// podStates are the fields of a pod in each state.
var podStates = map[string]string{
	"ready":       longReady,
	"terminating": longReady + `, "metadata": {"deletionTimestamp": "2027-01-04T12:00:50Z"}`,
	"missing":     `"metadata": {"uid": ""}`,
	"recent":      strings.Replace(longReady, "12:00:00", "12:00:01", 1),
	"unready":     `"status": {"phase": "Running", ` + unready + `, "containerStatuses": [{"name": "harepost", "state": {"running": {}}}]}`,
	"unscheduled": `"status": {"phase": "Pending"}`,
	"crashing":    `"status": {"phase": "Running", ` + unready + `, "containerStatuses": [{"name": "harepost", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}`,
	"sidecar": `"status": {"phase": "Pending", ` + unready + `, "containerStatuses": [
		{"name": "a-proxy", "state": {"waiting": {"reason": "ImagePullBackOff"}}}, {"name": "harepost", "state": {"running": {}}}]}`,
}

// podsIn returns pods named 0, 1 and so on, from words of the form REVISION-STATE.
func podsIn(t *testing.T, words string) (pods []*pod) {
	for i, word := range strings.Fields(words) {
		revision, state, _ := strings.Cut(word, "-")
		p := &pod{Metadata: metadata{Name: fmt.Sprint(i), UID: "uid", Labels: map[string]string{"controller-revision-hash": revision}}}
		must.NoError(t, json.Unmarshal([]byte("{"+podStates[state]+"}"), p))
		pods = append(pods, p)
	}
	return pods
}

func TestChooseStopsRunningNodeOnlyWhileAllOthersAreReady(t *testing.T) {
	for pods, want := range map[string]string{
		"new-ready new-ready new-ready": "nothing",
		"old-ready old-ready old-ready": "replace 2",
		"old-ready old-ready new-ready": "replace 1",
		"old-ready new-ready new-ready": "replace 0",
		"old-ready":                     "replace 0",

		"new-unready old-ready old-ready":     "await 0",
		"new-crashing old-ready old-ready":    "await 0",
		"old-missing old-ready old-ready":     "await 0",
		"old-terminating old-ready old-ready": "await 0",
		"old-ready old-ready new-recent":      "await 2",
		"new-ready new-ready new-unready":     "await 2",

		"old-unready old-ready old-ready":     "replace 0",
		"old-unready old-ready new-crashing":  "await 2",
		"old-sidecar old-ready old-missing":   "await 2",
		"old-unready old-unready old-unready": "await 2",

		"old-crashing old-crashing new-unready":               "replace 1",
		"old-ready old-crashing new-crashing":                 "await 2",
		"old-crashing old-crashing old-terminating":           "await 2",
		"old-unscheduled new-unready new-unready":             "replace 0",
		"new-unready old-ready old-ready old-ready old-ready": "await 0",
	} {
		got := "nothing"
		if next, awaited := choose(podsIn(t, pods), "new", readyBefore); next != nil {
			got = "replace " + next.Metadata.Name
		} else if awaited != nil {
			got = "await " + awaited.Metadata.Name
		}
		must.Equal(t, pods, got, want)
	}
}

func TestClientOutsideOfPodExplainsWhatIsMissing(t *testing.T) {
	for host, want := range map[string]string{"": "run this command in a pod", "127.0.0.1": "automountServiceAccountToken"} {
		t.Setenv("KUBERNETES_SERVICE_HOST", host)
		t.Setenv("KUBERNETES_SERVICE_PORT", "1")
		if _, err := newClient(t.TempDir()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with the host %q: got %v, want an error with %q", host, err, want)
		}
	}
}
