package metricdoc

import "testing"

func TestDescribeGroupsSamplesAndKeepsUnknownMetrics(t *testing.T) {
	const page = `# TYPE foreign gauge
foreign 1
# HELP harepost_destination_pending
harepost_destination_pending{destination="a b"} 1
harepost_log_commit_bytes_sum 2
harepost_destination_pending{destination="c"} 3
harepost_log_commit_bytes_count 4`
	const want = `# HELP harepost_destination_pending Pending deliveries, for the ten destinations with the largest backlog.
# TYPE harepost_destination_pending gauge
harepost_destination_pending{destination="a b"} 1
harepost_destination_pending{destination="c"} 3
# HELP harepost_log_commit_bytes Bytes written by one commit of the log.
# TYPE harepost_log_commit_bytes histogram
harepost_log_commit_bytes_sum 2
harepost_log_commit_bytes_count 4
# TYPE foreign gauge
foreign 1
`
	if got := string(Describe([]byte(page))); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
