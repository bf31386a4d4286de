package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/test/must"
)

const day = 24 * time.Hour

// The commands of these tests are a time and a word. A word with a dot is an action of the audit trail.
func init() {
	describe = func(cmd []byte) (time.Time, []audit.Entry) {
		stamp, word, _ := strings.Cut(string(cmd), " ")
		at, _ := time.Parse(time.RFC3339Nano, stamp)
		if !strings.Contains(word, ".") {
			return at, nil
		}
		e := audit.Entry{Action: audit.Action(word)}
		copy(e.ID[:], stamp[11:])
		return at, []audit.Entry{e}
	}
}

// A disk has the data of a server, or of all nodes of a cluster. It is their lineage.Store and their Feed.
type disk struct {
	readTakes atomic.Int64 // the duration of Read after it has its entries

	guard    sync.Mutex
	commands []string // of the entries from 1 on
	dropped  uint64   // the last entry that the log lacks
	keptFrom uint64
	lineage  lineage.Lineage
	blank    [2]uint64 // BlankFrom and BlankUntil of the batch with the first
	perPart  uint64    // entries, if not 0
	isMixed  bool      // a node runs an earlier release
}

func (d *disk) locked(fn func()) {
	d.guard.Lock()
	defer d.guard.Unlock()
	fn()
}

func (d *disk) clone() (c *disk) {
	d.locked(func() { c = &disk{commands: slices.Clone(d.commands), lineage: d.lineage} })
	return c
}

func (d *disk) Keep(from uint64) { d.locked(func() { d.keptFrom = from }) }

func (d *disk) Committed() (n uint64) {
	d.locked(func() { n = uint64(len(d.commands)) })
	return n
}

func (d *disk) Sum(index uint64) (sum uint32) {
	d.locked(func() {
		if index > d.dropped && index <= uint64(len(d.commands)) {
			sum = crc32.ChecksumIEEE([]byte(d.commands[index-1]))
		}
	})
	return sum
}

func (d *disk) Read(after uint64, _ int, _ []byte) (b lineage.Batch, err error) {
	d.locked(func() {
		if after < d.dropped {
			err = lineage.ErrGone
		}
		for b.Last = after; b.Last < uint64(len(d.commands)) && !b.HasMore; {
			b.Commands, b.Last = lineage.AppendCommand(b.Commands, b.Last+1, []byte(d.commands[b.Last])), b.Last+1
			b.HasMore = b.Last-after == d.perPart && b.Last < uint64(len(d.commands))
		}
		if after < d.blank[0] && d.blank[0] <= b.Last {
			b.BlankFrom, b.BlankUntil = d.blank[0], d.blank[1]
		}
	})
	b.Sum = d.Sum(b.Last)
	time.Sleep(time.Duration(d.readTakes.Load()))
	return b, err
}

func (d *disk) Current() (l lineage.Lineage) {
	d.locked(func() { l = d.lineage })
	return l
}

func (d *disk) FinishCheck(_ context.Context, h lineage.Mode, detail string) error {
	d.locked(func() { d.lineage.Mode, d.lineage.Detail = h, detail })
	return nil
}

func (d *disk) Activate(ctx context.Context) (bool, error) {
	return true, d.FinishCheck(ctx, lineage.Active, "")
}

// A server is a Source with a scheduler and a clock that the test sets. It must run in a bubble.
type server struct {
	stagedFor atomic.Pointer[audit.Actor] // of the last backup

	Target // its faults follow
	*Scheduler
	*disk
	t     *testing.T
	dir   string
	store string
	stop  func()

	options      Options
	offset, leap atomic.Int64
	follows      atomic.Bool
	staged       atomic.Int64
	takes        atomic.Int64 // the duration of a backup
	putTakes     atomic.Int64 // the duration of any put, which it finishes even if it is canceled

	writeTakes atomic.Int64 // the duration of each write of a backup's bytes

	version  string // of its backups
	padding  int    // bytes that its backups have beyond the commands
	listings atomic.Int64
	listed   atomic.Int64 // the files in all listings
	uploaded atomic.Int64 // bytes
	hidden   atomic.Value // the name of a file that the next listing skips

	damagesData, hangs, isEmpty                   atomic.Bool
	flipsByte, deniesReads, deniesDeletes, isDown atomic.Bool
}

// startServer starts a leader whose clock begins at noon of the date.
func startServer(t *testing.T, dir, store, date string, prepare ...func(*server)) *server {
	s := &server{Target: directory(dir), disk: &disk{commands: []string{" created"}}, t: t, dir: dir, store: store}
	at, err := time.Parse(time.DateOnly, date)
	must.NoError(t, err)
	s.offset.Store(int64(time.Until(at.Add(12 * time.Hour))))
	nightly, err := cron.Parse("0 3 * * *", "")
	must.NoError(t, err)
	s.options = Options{
		Source: s, Target: s, Lineages: s, Feed: s, Schedule: nightly, Keep: Keep{Last: 1, Days: 3, Logs: 2},
		LogInterval: 5 * time.Second, IsEncrypted: true, Logger: slog.New(slog.DiscardHandler),
	}
	for _, p := range prepare {
		p(s)
	}
	if l := s.Current(); l.Mode == lineage.Active && HasSuccessor(s, store, l.ID, s.options.Logger) {
		must.NoError(t, s.FinishCheck(t.Context(), lineage.CheckingSuccessor, ""))
	}
	s.Scheduler = New(s.options)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	s.stop = func() { cancel(); running.Wait() }
	t.Cleanup(s.stop)
	synctest.Wait()
	return s
}

// startBeside starts a server with the same settings and clock on a disk.
func (s *server) startBeside(d *disk, prepare ...func(*server)) *server {
	return startServer(s.t, s.dir, s.store, "2000-01-01", func(other *server) {
		other.disk = d
		other.offset.Store(s.offset.Load())
		for _, p := range prepare {
			p(other)
		}
	})
}

func (s *server) IsEmpty() bool                           { return s.isEmpty.Load() }
func (s *server) IsLeader() bool                          { return !s.follows.Load() }
func (s *server) Now() time.Time                          { return time.Now().Add(time.Duration(s.offset.Load())) }
func (s *server) ClockLeap() time.Duration                { return time.Duration(s.leap.Load()) }
func (s *server) StoreID(context.Context) (string, error) { return s.store, nil }

func (s *server) Split(_ context.Context, from, reason string) (err error) {
	s.locked(func() {
		if s.isMixed || s.follows.Load() {
			err = errors.New("the commit is refused")
		} else if s.lineage.ID == from {
			s.lineage = lineage.Lineage{ID: lineage.NewID(), Parent: from, BeganAt: s.Now(), IsSplit: true, Detail: reason}
		}
	})
	return err
}

// commit appends commands a second apart.
func (s *server) commit(words ...string) {
	for _, word := range words {
		pass(time.Second)
		s.locked(func() { s.commands = append(s.commands, s.Now().Format(time.RFC3339Nano)+" "+word) })
	}
}

func (s *server) Stage(ctx context.Context, send func(backup.Manifest, int64, func(io.Writer) error) error) error {
	actor, _ := audit.ActorOf(ctx)
	s.stagedFor.Store(&actor)
	if s.staged.Add(1); s.damagesData.Load() {
		return errors.New("the data is damaged")
	}
	d := s.clone()
	m := backup.Manifest{CreatedAt: s.Now(), StoreID: s.store, Index: d.Committed(), Version: s.version}
	rows := strings.Join(append([]string{"rows", d.lineage.ID}, d.commands...), "\n")
	<-time.After(time.Duration(s.takes.Load()))
	return send(m, 4, func(w io.Writer) error {
		archive, err := backup.NewWriter(slowWriter{w, time.Duration(s.writeTakes.Load())}, m)
		if s.padding > 0 {
			err = errors.Join(err, archive.Add("wal/padding", int64(s.padding), bytes.NewReader(make([]byte, s.padding))))
		}
		if s.hangs.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
		return errors.Join(err, archive.Add("state/table", int64(len(rows)), strings.NewReader(rows)), archive.Close())
	})
}

type slowWriter struct {
	io.Writer
	takes time.Duration
}

func (w slowWriter) Write(p []byte) (int, error) {
	time.Sleep(w.takes)
	return w.Writer.Write(p)
}

var errDown = errors.New("the target is down")

func (s *server) list(ctx context.Context, folder string, names span) ([]file, error) {
	s.listings.Add(1)
	if s.isDown.Load() {
		return nil, errDown
	}
	files, err := s.Target.list(ctx, folder, names)
	s.listed.Add(int64(len(files)))
	return slices.DeleteFunc(files, func(f file) bool { return s.hidden.CompareAndSwap(f.name, "") }), err
}

func (s *server) put(ctx context.Context, name string, size int64, write func(io.Writer) error) error {
	if s.isDown.Load() {
		return errDown
	}
	if takes := s.putTakes.Load(); takes > 0 {
		<-time.After(time.Duration(takes))
	}
	defer func() {
		if info, err := os.Stat(s.Locate(name)); err == nil {
			s.uploaded.Add(info.Size())
		}
	}()
	if size > 0 {
		return s.Target.put(ctx, name, size, write)
	}
	// Syncs for an hour of heartbeats would take seconds.
	var content strings.Builder
	if _, err := os.Stat(s.Locate(name)); err == nil {
		return os.ErrExist
	}
	return errors.Join(write(&content), os.MkdirAll(filepath.Dir(s.Locate(name)), 0o700), os.WriteFile(s.Locate(name), []byte(content.String()), 0o600))
}

func (s *server) open(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.deniesReads.Load() {
		return nil, os.ErrPermission
	}
	if s.flipsByte.Load() {
		stored, err := os.ReadFile(s.Locate(name))
		return io.NopCloser(strings.NewReader(strings.Replace(string(stored), "rows", "raws", 1))), err
	}
	return s.Target.open(ctx, name)
}

func (s *server) remove(ctx context.Context, name string) error {
	if s.deniesDeletes.Load() {
		return os.ErrPermission
	}
	return s.Target.remove(ctx, name)
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// step moves the clock, and lets the scheduler notice.
func (s *server) step(d time.Duration) {
	s.offset.Add(int64(d))
	pass(pollInterval)
}

func (s *server) passDays(n int) {
	for range n {
		s.step(day)
	}
}

// expect compares the dates of the lineage's backups, oldest number first. An unchecked one has a "?".
func (s *server) expect(want string) {
	s.t.Helper()
	s.expectIn(idOf(s.Current().ID), want)
}

func (s *server) expectIn(id, want string) {
	s.t.Helper()
	series, err := readSeries(s.t.Context(), s.Target, lineageFolder(storePrefix+s.store, id))
	must.NoError(s.t, err)
	got, files := "", 0
	for _, e := range series.entries {
		date := e.time.Format("06-01-02")
		if files += 2; !e.checked {
			date, files = date+"?", files-1
		}
		got = date + " " + got
	}
	must.Equal(s.t, "the backups", strings.TrimSpace(got), want)
	all, _ := os.ReadDir(s.Locate(series.folder)) // it may not exist
	all = slices.DeleteFunc(all, func(e os.DirEntry) bool { return e.IsDir() || e.Name() == descriptorName })
	must.Equal(s.t, "the number of files", len(all), files)
}

func (s *server) metrics() string {
	var page strings.Builder
	s.WriteMetrics(&page)
	return page.String()
}

func (s *server) expectMetrics(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		if !strings.Contains(s.metrics(), line+"\n") {
			s.t.Errorf("no %q in\n%s", line, s.metrics())
		}
	}
}

// expectCondition checks the only condition of the backups, or for nil that they have none.
func (s *server) expectCondition(kind *condition.Kind, cause string) {
	s.t.Helper()
	got := s.conditions()
	if kind == nil && len(got) > 0 || kind != nil && (len(got) != 1 || got[0].Kind != kind || !strings.Contains(got[0].Cause+got[0].Command, cause)) {
		s.t.Errorf("the conditions are %+v, want %v with %q", got, kind, cause)
	}
}

func (s *server) conditions() []condition.Condition {
	b := condition.NewBoard(condition.Options{Now: s.Now, Term: func() uint64 { return 1 }})
	b.Register("backups", condition.Server, s.ReportConditions)
	b.Register("target", condition.Node, s.ReportTarget)
	return b.Watch().Conditions
}

// withThreeBackups runs test with a server that has the backups of 1 to 3 March 2027.
func withThreeBackups(t *testing.T, test func(t *testing.T, s *server, dir string)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "not", "yet")
		s := startServer(t, dir, "a", "2027-03-01")
		s.passDays(2)
		s.expect("27-03-01 27-03-02 27-03-03")
		test(t, s, dir)
	})
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

// restore returns a disk as "harepost restore" leaves it, with the log that it has replayed.
func (s *server) restore(want Want) (*disk, *Log) {
	s.t.Helper()
	c, err := Find(s.t.Context(), s.dir, want)
	must.NoError(s.t, err)
	r, err := c.Open(s.t.Context())
	must.NoError(s.t, err)
	defer r.Close()
	var table strings.Builder
	summary, err := backup.Read(r, func(string) (io.WriteCloser, error) {
		table.Reset() // the commands are in the last file
		return nopCloser{&table}, nil
	})
	must.NoError(s.t, err)
	rows := strings.Split(table.String(), "\n")
	d := &disk{commands: rows[2:], lineage: lineage.Lineage{ID: lineage.NewID(), Parent: rows[1], BeganAt: s.Now(), Mode: lineage.CheckingOriginal}}
	l, err := c.FetchLog(s.t.Context(), summary.Manifest, s.t.TempDir(), func(int64, int64) {})
	must.NoError(s.t, err)
	must.NoError(s.t, l.Each(func(index uint64, cmd []byte) error {
		if d.commands = append(d.commands, string(cmd)); index != uint64(len(d.commands)) {
			return fmt.Errorf("entry %d follows %d", index, len(d.commands)-1)
		}
		if id, found := strings.CutPrefix(string(cmd), " lineage-"); found {
			d.lineage.Parent = id
		}
		return nil
	}))
	must.Equal(s.t, "the last index", l.Index, uint64(len(d.commands)))
	if l.IsIncomplete && !want.Before.Equal(l.WholeBefore()) {
		_, upToGap := s.restore(Want{Lineage: want.Lineage, Before: l.WholeBefore()})
		must.Equal(s.t, "the restore up to the gap", []any{upToGap.IsIncomplete, upToGap.Index}, []any{false, l.Index})
	}
	if want.Before.IsZero() && l.Gap == "" {
		d.lineage.Detail = lineage.WantsLatest
	}
	d.lineage.DataUntil = l.Until
	d.lineage.Index, d.dropped = l.Index, l.Index
	d.commands = append(d.commands, " lineage-"+d.lineage.ID)
	return d, l
}

// expectRestore compares the words that a restore has.
func (s *server) expectRestore(want Want, words string) *Log {
	s.t.Helper()
	d, l := s.restore(want)
	var got []string
	for _, cmd := range d.commands {
		if stamp, word, _ := strings.Cut(cmd, " "); stamp != "" {
			got = append(got, word)
		}
	}
	must.Equal(s.t, "the restored data", strings.Join(got, " "), words)
	return l
}

var requester = audit.Actor{Type: audit.OperatorToken, Name: "on call"}
