package backups

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// maxDelay is how late a scheduled backup may be before it is reported as overdue.
	maxDelay = 2 * time.Hour

	// maxLogDelay is how far log shipping may fall behind, beyond its interval, before a condition
	// reports it. It is also how long heartbeats may fail before a condition reports the failure.
	maxLogDelay = time.Minute

	// noticeTime is how long a lineage split or a vanished backup is reported as a condition.
	noticeTime = 24 * time.Hour
)

// ReportConditions is the condition.Reporter of the leader.
func (s *Scheduler) ReportConditions(survey *condition.Survey) error {
	s.mu.Lock()
	p, lost, gap, exposure := s.progress, s.loss, s.gap, s.exposure
	s.mu.Unlock()
	if !p.isLeader {
		return nil
	}
	add := func(kind *condition.Kind, id string, since time.Time, command, format string, args ...any) {
		survey.Add(condition.Condition{
			Kind: kind, Subject: condition.Subject{Type: condition.OfBackups, ID: id}, Since: since, Command: command, Cause: fmt.Sprintf(format, args...),
		})
	}
	var since time.Time
	if late := p.overdue(survey.Now); late > 0 {
		since = survey.Now.Add(-late)
	}
	now := condition.Command("backup --now")
	switch err, isOverdue := cmp.Or(p.failure, p.contested, p.blocked), p.overdue(survey.Now) > maxDelay && !p.isAdvancing(); {
	case isOverdue && err != nil:
		add(condition.BackupOverdue, "", since, now, "The scheduled backup is over two hours late: %.500s.", err)
	case isOverdue:
		add(condition.BackupOverdue, "", since, now, "The scheduled backup is over two hours late, and has not finished.")
	case err != nil:
		add(condition.BackupFailing, "", since, now, "The last backup had an error: %.500s.", err)
	}
	// Until the first backup exists, the conditions about that backup suffice, and the log is not
	// reported.
	if s.LogInterval > 0 && (p.lastIndex > 0 || p.known == nil) && time.Since(p.wholeAt) > s.LogInterval+maxLogDelay {
		since, command, cause := p.wholeUntil(survey.Now), "", "the uploads hang, or are slower than the log grows"
		if p.parts.err != nil {
			cause = p.parts.err.Error()
		} else if p.lacksBase() {
			command, cause = now, "the continuous backup has a gap, and waits for a full backup"
		}
		add(condition.LogBehind, "", since, command, "The backup target lacks the data since %s: %.500s.", since.Format(time.RFC3339), cause)
	}
	target := s.Target.Locate(storePrefix + p.storeID)
	if s.awaitsRestore() {
		from := s.Target.Locate("") // given the whole target, restore lists the stores
		if len(p.otherStores) == 1 {
			from = s.Target.Locate(p.otherStores[0])
		}
		c := condition.Condition{
			Kind: condition.RestoreNeeded, Subject: condition.Subject{Type: condition.OfBackups}, Command: condition.Command("restore --replace", from, s.DataDir),
			Cause: "The server has no accounts, but its backup target has the backups of other data. It may have started on an empty disk.",
		}
		if s.FoundsAlone {
			c.Command, c.Advice = "", "If other nodes of its cluster still run, do not restore: stop this node, remove it there, empty its directory, "+
				"and start it with --join and without --bootstrap-expect. Only if all nodes are lost, stop it and run: "+c.Command
		}
		survey.Add(c)
	}
	if p.otherActive != "" {
		add(condition.TwoServersActive, "", time.Time{}, condition.Command("lineages list", target),
			"Another active server has a copy of this data, so both may deliver the same webhooks, run the same schedules and read the same sources. "+
				"It writes its backups to the timeline %s, and this server to %s.", p.otherActive, idOf(s.Lineages.Current().ID))
	}
	if l := s.Lineages.Current(); l.IsSplit && survey.Now.Sub(l.BeganAt) < noticeTime {
		add(condition.LineageSplit, l.ID, l.BeganAt, condition.Command("lineages list", target),
			"The server has left the backup timeline %s for a new one: %s.", idOf(l.Parent), l.Detail)
	}
	if lost.backup != "" && p.known != nil && survey.Now.Sub(lost.at) < noticeTime {
		add(condition.BackupsVanished, "", lost.at, "", "The backup %s has vanished from the target, and the server replaces it.", s.Target.Locate(lost.backup))
	} else if gap.folder != "" && survey.Now.Sub(gap.foundAt) < noticeTime {
		outcome := "A newer full backup has the data."
		if p.lacksBase() {
			outcome = "A restore ends there until the next full backup."
		}
		add(condition.BackupsVanished, "", gap.foundAt, "", "The continuous backup in %s has lost its part after %s. %s", gap.folder, gap.wholeUntil.Format(time.RFC3339), outcome)
	}
	for _, o := range p.outlived {
		if o.ID == p.otherActive { // its server still runs, and only has a clock that is behind
			continue
		}
		add(condition.LineageOutlived, o.ID, time.Time{}, condition.Command("lineages delete", target, o.ID),
			"The backup timeline %s has outlived the retention, but no server deletes it. It has %s, and was last written at %s.",
			o.ID, phrase.Plural(o.Backups, "backup", "backups"), o.LastWrite.Format(time.RFC3339))
	}
	if p.retained != "" {
		add(condition.DeletedBackupsStay, "", time.Time{}, "", "%s", p.retained)
	}
	if exposure != "" {
		add(condition.BackupsBesideData, "", time.Time{}, "", "The backups in %s %s.", s.Target.Locate(""), exposure)
	}
	if s.wouldGainByAuto(p.last) {
		add(condition.BackupsLarge, "", time.Time{}, "", "Each night the server uploads a full backup of %s, and downloads it again to check it.", phrase.Bytes(p.last.bytes))
	}
	if !s.IsEncrypted {
		add(condition.BackupsUnencrypted, "", time.Time{}, "",
			"The backups are not encrypted. They hold all payloads and signing secrets, and customers' OAuth2 secrets and private keys.")
	}
	return nil
}

// stagedPerHour is a low estimate of how many bytes are scrubbed and checked in an hour. These steps come
// before a backup's upload, and report no progress.
const stagedPerHour = 50 << 30

// isAdvancing reports whether a healthy backup is running, which is not overdue however long it takes.
// A backup that began over a day late does not count, because a server that keeps restarting never
// finishes one.
func (p *progress) isAdvancing() bool {
	maxSilence := maxDelay + time.Duration(p.last.bytes/stagedPerHour)*time.Hour
	return p.running && p.failure == nil && p.beganAt.Sub(p.dueAt) < maxLateness && time.Since(p.advancedAt) < maxSilence
}

// exposureOf returns why a target would not survive the loss of the data directory's disk or machine,
// or "". It runs at startup and after a heartbeat, since a disk may be mounted later. A network disk that
// hangs would block the list of conditions.
func exposureOf(t Target, dataDir string) string {
	d, isDirectory := t.(directory)
	if !isDirectory || dataDir == "" {
		return ""
	}
	dir := string(d)
	for _, err := os.Stat(dir); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir) // the first backup creates it
	}
	switch {
	case osfile.IsInMemory(dir):
		return "are in memory, and end when the machine restarts"
	case localdir.ShareFileSystem(dir, dataDir):
		return "are on the same disk as the data, and would be lost with it"
	}
	return ""
}

// ReportTarget is the condition.Reporter of every node. It reports failures of the target that only the
// node's probes or heartbeats have encountered.
func (s *Scheduler) ReportTarget(survey *condition.Survey) error {
	s.mu.Lock()
	p, t := s.progress, s.probes
	s.mu.Unlock()
	if p.beats.err != nil && time.Since(p.beats.since) > maxLogDelay && p.failure == nil && p.parts.err == nil {
		t = p.beats
	}
	if t.err == nil {
		return nil
	}
	c := condition.Condition{
		Kind: condition.TargetUnusable, Subject: condition.Subject{Type: condition.OfBackups},
		Cause: fmt.Sprintf("The backup target cannot be used: %.500s.", t.err),
	}
	if _, onlyDeletes := errors.AsType[deleteError](t.err); onlyDeletes {
		c.Cause = fmt.Sprintf("The backup target accepts files, but the server cannot delete there, so old heartbeats and backups pile up: %.500s.", t.err)
		c.Advice = "Allow the server to delete; in a bucket, that is s3:DeleteObject. To protect backups from deletion, use versioning or object lock."
	}
	survey.Add(c)
	return nil
}
