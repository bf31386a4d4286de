package commands

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/apicode"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	maxClockSkew    = time.Minute
	maxMetricsBytes = 4 << 20
)

// readNode reads the readiness, clock and version of the node at --url. That needs no key, but a proxy
// may withhold it.
func (s *survey) readNode(base string, h *http.Client) error {
	asked := time.Now()
	resp, body, err := probe(s.ctx, h, base+"/readyz", maxHealthBytes)
	if err != nil {
		return s.flags.Explain(err)
	}
	var ready readiness
	if json.Unmarshal(body, &ready) != nil || ready.Status != "ready" && ready.Error != "not ready" {
		s.addWithheld("readiness", "/readyz")
		return nil
	}
	s.ready, s.isHarepost = ready, true
	if ready.Node.ID != "" {
		s.Server.Node = ready.nodeText()
	}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		s.checkClock(date, asked, time.Now())
	}
	if _, body, err := probe(s.ctx, h, base+"/healthz", maxHealthBytes); err == nil {
		var build statusServer
		_ = json.Unmarshal(body, &build) // the versions are optional
		s.Server.Version, s.Server.ZoneRules = build.Version, build.ZoneRules
	}
	return nil
}

func (s *survey) addWithheld(subject, path string) {
	s.Unchecked = append(s.Unchecked, subject)
	s.reasons = append(s.reasons, "a proxy may withhold "+path+": give the server's own address in --url")
}

// checkClock compares the date of a response with the local times before and after its request.
func (s *survey) checkClock(date, asked, received time.Time) {
	if behind := asked.Sub(date); behind > maxClockSkew {
		s.addWarning("clock", "", "The server's clock is %s behind this machine's; receivers refuse signatures with a wrong time.", phrase.Duration(behind))
	} else if ahead := date.Sub(received); ahead > maxClockSkew {
		s.addWarning("clock", "", "The server's clock is %s ahead of this machine's; receivers refuse signatures with a wrong time.", phrase.Duration(ahead))
	}
}

// addRefusalAndOutages adds the conditions that /readyz names, unless the list has them.
func (s *survey) addRefusalAndOutages() {
	if apicode.Of(s.ready.Detail) == apicode.Copy {
		if k := condition.Copy; !s.shows(k.Name) && !s.shows(condition.CopyHeld.Name) {
			command, advice := "harepost activate", k.Advice
			if s.ready.Error != "" { // a copy is ready, except while it checks for another server
				command, advice = "", "Wait for the result."
			}
			s.add(entry{finding: finding{k.Severity, k.Check, "The server does not accept sends: " + s.ready.Detail, command}, kind: k.Name, advice: advice})
		}
	} else if k := condition.StorageFull; s.ready.refusesSends() && !s.shows(k.Name) {
		s.add(entry{finding: finding{k.Severity, "server", "The server does not accept sends: " + s.ready.Detail, "harepost health"}, kind: k.Name, advice: k.Advice})
	}
	if k := condition.Outage; !s.shows(k.Name) {
		for _, o := range s.ready.Outages {
			s.add(entry{finding: finding{k.Severity, k.Check, "Deliveries wait: " + o.Detail, "harepost top"}, kind: k.Name, advice: k.Advice})
		}
	}
}

// addUnreadiness reports a node that is not ready, unless an error among the conditions is the cause.
func (s *survey) addUnreadiness() {
	isShown := s.ready.Condition != "" && s.shows(s.ready.Condition)
	if s.ready.Error != "" && !isShown {
		s.addError("server", "harepost health", "The server is not ready: %s", s.ready.Detail)
	}
}

// conditionSeries matches the kind, the severity and the value of a series.
var conditionSeries = regexp.MustCompile(`(?m)^harepost_conditions\{kind="([^"]+)",severity="([^"]+)"[^}]*\} (\S+)`)

// readMetrics adds the kinds that the node counts and the report lacks, and reports whether the node has
// sources. The metric covers all accounts, so a caller with one account gets only the node's own kinds.
func (s *survey) readMetrics(base string, h *http.Client) (hasSources bool) {
	resp, body, err := probe(s.ctx, h, base+"/metrics", maxMetricsBytes)
	page := string(body)
	if err == nil && resp.StatusCode == http.StatusServiceUnavailable && s.ready.Error != "" {
		return false // a node that waits for its peers has no metrics, and the report has that reason
	}
	series := conditionSeries.FindAllStringSubmatch(page, -1)
	if err != nil || resp.StatusCode != http.StatusOK || len(series) == 0 {
		s.addWithheld("metrics", "/metrics")
		return false
	}
	wantsAll := len(s.Credentials) == 0 || s.isOperator && s.accountID == ""
	for _, m := range series {
		name, severity, total := m[1], m[2], m[3]
		k := condition.Find(name)
		if k == nil { // a newer server's; an error is never one account's
			k = &condition.Kind{Title: "A condition", Local: severity == string(condition.Error)}
		} else if wantsAll && !k.Local {
			s.hasTotals = true
		}
		if k.Severity == condition.Warning && severity == string(condition.Notice) && k != condition.MessagesRefused && k != condition.Overloaded && !k.Local { // these are customers'
			n, _ := strconv.Atoi(total)
			if wantsAll && !s.hasList {
				s.customerTotal += n
			}
			continue
		}
		if (wantsAll || k.Local) && total != "0" && !s.shows(name) {
			e := conditionEntry(name, severity, totalText(k.Title, name, total)+", according to the node's metrics.", "")
			e.facts, e.advice = "with the admin token, `harepost status` shows the cause", k.Advice
			s.add(e)
		}
	}
	return strings.Contains(page, "\nharepost_source_up")
}
