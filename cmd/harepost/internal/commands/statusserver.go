package commands

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// Thresholds of "harepost status". The share and the lag are also in the alerts of deploy/prometheus.
const (
	maxClockSkew    = time.Minute
	maxDiskShare    = 0.9
	maxLagEntries   = 10_000
	maxMetricsBytes = 4 << 20
)

// checkServer reads the routes that need no key. A proxy may withhold them.
func (s *survey) checkServer() error {
	base, h, err := s.flags.HTTP()
	if err != nil {
		return err
	}
	defer h.CloseIdleConnections()
	asked := time.Now()
	resp, body, err := probe(s.ctx, h, base+"/readyz", maxHealthBytes)
	if err != nil {
		return s.flags.Explain(err)
	}
	var ready readiness
	if json.Unmarshal(body, &ready) != nil || ready.Status != "ready" && ready.Error != "not ready" {
		s.Unchecked = append(s.Unchecked, "readiness")
		return nil
	}
	s.isHarepost = true
	s.checkReadiness(&ready)
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		s.checkClock(date, asked, time.Now())
	}
	if _, body, err := probe(s.ctx, h, base+"/healthz", maxHealthBytes); err == nil {
		var build statusServer
		_ = json.Unmarshal(body, &build) // the versions are optional
		s.Server.Version, s.Server.ZoneRules = build.Version, build.ZoneRules
	}
	if resp, body, err := probe(s.ctx, h, base+"/metrics", maxMetricsBytes); err == nil && resp.StatusCode == http.StatusOK {
		s.checkMetrics(string(body))
	} else {
		s.Unchecked = append(s.Unchecked, "metrics")
	}
	return nil
}

func (s *survey) checkReadiness(ready *readiness) {
	if ready.Node.ID != "" {
		s.Server.Node = ready.nodeText()
	}
	switch {
	case ready.Error != "":
		s.addError("server", "harepost health", "the server is not ready: %s", ready.Detail)
	case ready.refusesSends():
		s.addError("server", "harepost health", "the server does not accept sends: %s", ready.Detail)
	}
	s.addOutages(ready.Outages)
}

// addOutages reports each outage once, because this node and the leader may both name it.
func (s *survey) addOutages(outages []outage) {
	for _, o := range outages {
		if f := (finding{severityError, "outage", "deliveries wait: " + o.Detail, "harepost top"}); !slices.Contains(s.Findings, f) {
			s.Findings = append(s.Findings, f)
		}
	}
}

// checkClock compares the date of a response with the local times before and after its request.
func (s *survey) checkClock(date, asked, received time.Time) {
	if behind := asked.Sub(date); behind > maxClockSkew {
		s.addWarning("clock", "", "the server's clock is %s behind this machine's; receivers refuse signatures with a wrong time", terminal.ShortDuration(behind))
	} else if ahead := date.Sub(received); ahead > maxClockSkew {
		s.addWarning("clock", "", "the server's clock is %s ahead of this machine's; receivers refuse signatures with a wrong time", terminal.ShortDuration(ahead))
	}
}

// checkMetrics reports the conditions that only metrics show.
func (s *survey) checkMetrics(text string) {
	for line := range strings.Lines(text) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		s.hasSources = s.hasSources || strings.HasPrefix(name, "harepost_source_up")
		value, err := strconv.ParseFloat(number, 64)
		if err != nil || value == 0 {
			continue
		}
		switch end := time.Unix(int64(value), 0); name {
		case "harepost_clock_leap_seconds":
			leap := time.Duration(value * float64(time.Second)).Abs()
			s.addError("clock", "", "the server's clock has leapt by %s: if it is wrong, correct it within the hour", terminal.ShortDuration(leap))
		case "harepost_queues_paused":
			s.pausedQueues = int(value)
		case "harepost_schedule_lag_seconds":
			s.scheduleLag = time.Duration(value * float64(time.Second))
		case "harepost_state_damaged_files":
			s.addError("disk", "harepost check --help", "the server has met damaged files, which its log names")
		case "harepost_tls_certificate_not_after_timestamp_seconds", "harepost_cluster_certificate_not_after_timestamp_seconds":
			if end.Sub(s.now) < expiryNotice {
				use := map[bool]string{true: "cluster", false: "API"}[strings.Contains(name, "cluster")]
				s.addWarning("expiry", "", "the certificate of the %s expires %s", use, terminal.MomentText(&end, s.now))
			}
		}
	}
}

// checkStats reads the last day and, for the operator, the leader's disk and view of the cluster.
func (s *survey) checkStats() error {
	type stats struct {
		Pending int64
		Totals  statusDay
		Outages []outage
		Cluster *client.ClusterStatus
		Disk    *diskUsage
		Backups *statusBackups
	}
	var own stats
	if err := s.api.Get(s.ctx, "/v1/stats", &own); err != nil {
		return err
	}
	s.LastDay = &own.Totals
	s.LastDay.AccountID, s.LastDay.Pending = s.accountID, own.Pending
	s.addOutages(own.Outages)
	if own.Disk == nil {
		s.Unchecked = append(s.Unchecked, "disk and cluster")
		return nil
	}
	s.checkDisk(own.Disk)
	if own.Backups != nil {
		s.checkBackups(own.Backups)
	}
	if own.Cluster != nil {
		s.checkCluster(own.Cluster)
	}
	return nil
}

type diskUsage struct {
	Data  int64 `json:"data_bytes"`
	Limit int64 `json:"limit_bytes"` // 0: none
	Free  int64 `json:"free_bytes"`
	Total int64 `json:"total_bytes"` // 0: unknown
	Full  bool  `json:"full"`
}

func (s *survey) checkDisk(d *diskUsage) {
	const purge = "harepost dead-letters purge --help"
	if d.Full {
		s.addError("disk", purge, "the disk is full, or the data of %s is at its limit", terminal.BytesText(d.Data))
		return
	}
	if d.Limit > 0 && float64(d.Data) > maxDiskShare*float64(d.Limit) {
		s.addWarning("disk", purge, "the data takes %s of --max-data-bytes %s, above which finished deliveries are deleted early", terminal.BytesText(d.Data), terminal.BytesText(d.Limit))
	}
	if d.Total > 0 && float64(d.Total-d.Free) > maxDiskShare*float64(d.Total) {
		s.addWarning("disk", purge, "the disk has only %s free of %s", terminal.BytesText(d.Free), terminal.BytesText(d.Total))
	}
}

func (s *survey) checkCluster(c *client.ClusterStatus) {
	const command = "harepost cluster status"
	newestRules := ""
	for _, n := range c.Nodes {
		if n.ZoneRules != nil {
			newestRules = max(newestRules, *n.ZoneRules)
		}
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.ZoneRules != nil && *n.ZoneRules != newestRules {
			s.addWarning("cluster", command, "node %s has the time zone rules %s, and another node %s: schedules follow the leader's, so update its tzdata and restart it",
				n.NodeID, *n.ZoneRules, newestRules)
		}
		switch {
		case n.NodeID == c.NodeID:
		case n.Reachable != nil && !*n.Reachable:
			s.addError("cluster", command, "node %s is %s", n.NodeID, nodeState(c, n))
		case n.LagEntries != nil && *n.LagEntries > maxLagEntries:
			s.addWarning("cluster", command, "node %s is behind by %s", n.NodeID, behindText(n))
		case n.Version != nil && *n.Version != c.Version:
			s.addWarning("cluster", command, "node %s runs version %s, and the leader %s", n.NodeID, *n.Version, c.Version)
		}
	}
}
