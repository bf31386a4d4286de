package source

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/internal/phrase"
)

// postgres is the driver of an outbox table.
//
// It keeps no cursor, because a slow transaction commits behind one. All statements are unnamed, and
// all settings and locks end with their transaction, so it works through a pooler.
type postgres struct {
	url          string
	table        string // quoted
	passwordFile string
	minTLS       uint16
	anyHost      bool // target_session_attrs=any

	sawTwo  atomic.Bool // the last connection found two writable hosts
	showing string      // the doubtful policies under which a row was seen; owned by the reader
}

func (p *postgres) open(ctx context.Context, in *intake) (reader, error) {
	t, others, err := p.connect(ctx, in)
	if err != nil {
		return nil, err
	}
	if len(others) > 0 {
		var watching context.Context
		watching, t.stopWatch = context.WithCancel(in.call.Context)
		t.watcher.Go(func() { t.rival <- t.host.watch(watching, others) })
	}
	return t, nil
}

func (p *postgres) withRefusals(ctx context.Context, in *intake, fn func(refusals) error) error {
	t, _, err := p.connect(ctx, in)
	if err != nil {
		return err
	}
	defer t.close()
	return fn(t)
}

func (p *postgres) connect(ctx context.Context, in *intake) (_ *table, others []host, err error) {
	h, others, err := p.dialWritable(ctx)
	if err != nil {
		return nil, nil, err
	}
	t := &table{
		driver: p, in: in, host: h, name: p.table, shape: shape{words: strings.NewReplacer()}, fitting: maxBatch,
		held: heldRows{sequences: map[string]*heldSequence{}}, rival: make(chan error, 1), stopWatch: func() {},
	}
	if err := t.inspect(ctx); err != nil {
		t.close()
		return nil, nil, err
	}
	return t, others, nil
}

// A table is a connection to an outbox table. It implements reader and refusals.
type table struct {
	driver *postgres
	in     *intake
	host   *host
	name   string
	shape

	fitting     int // about twice the rows that the last batch had space for
	held        heldRows
	unconverted bool // new transactions get text in the database's encoding

	rival     chan error // the result of host.watch
	stopWatch context.CancelFunc
	watcher   sync.WaitGroup
}

// A statement is SQL, with the words of [wordsFor], and its parameters.
type statement struct {
	sql  string
	args []string
}

func sql(text string, args ...string) statement { return statement{text, args} }

var (
	// The settings free the lock of a frozen reader, show a wait for a lock as a failure, and make a
	// commit survive a crash of the database.
	begin = []statement{
		sql(`BEGIN ISOLATION LEVEL READ COMMITTED`),
		sql(`SELECT set_config('idle_in_transaction_session_timeout', '15s', true), set_config('statement_timeout', '25s', true),
			set_config('lock_timeout', '5s', true), set_config('jit', 'off', true),
			CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END`),
	}
	commit = sql(`COMMIT`)

	// A new backlog has no statistics, and must still be read in the index's order, not sorted for each
	// batch. The memory is for a hash of the held ids.
	planInOrder = sql(`SELECT set_config('enable_sort', 'off', true), set_config('work_mem', '32MB', true)`)
)

// run sends statements in one round trip, and returns their results.
func (t *table) run(ctx context.Context, statements ...statement) ([]*pgconn.Result, error) {
	var batch pgconn.Batch
	for _, s := range statements {
		args := make([][]byte, len(s.args))
		for i := range args {
			args[i] = []byte(s.args[i])
		}
		batch.ExecParams(t.words.Replace(s.sql), args, nil, nil, nil)
	}
	results, err := t.host.conn.ExecBatch(ctx, &batch).ReadAll()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		switch e.Code {
		case "42P01", "42703": // the table or a column is undefined
			return nil, fmt.Errorf("%s; `harepost outbox sql` prints the table", e.Message)
		case "42501":
			return nil, fmt.Errorf("%s; `harepost outbox sql --role ROLE` prints the rights", e.Message)
		case "55P03":
			return nil, fmt.Errorf("%s: another transaction has locked the table or a row to delete, or another server reads it; pg_locks shows which", e.Message)
		}
	}
	return results, err
}

// start is run in a new transaction. It returns only the results of the given statements.
func (t *table) start(ctx context.Context, statements ...statement) ([]*pgconn.Result, error) {
	first := begin[:len(begin):len(begin)]
	if t.unconverted {
		first = append(first, sql(`SELECT set_config('client_encoding', 'SQL_ASCII', true)`))
	}
	results, err := t.run(ctx, append(first, statements...)...)
	if err != nil {
		return nil, err
	}
	return results[len(first):], nil
}

// isEncodingError reports whether the database has text that it cannot convert to UTF-8.
func isEncodingError(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (e.Code == "22021" || e.Code == "22P05")
}

// despiteEncoding calls fn, which starts a transaction. If one byte fails it, it calls fn again with
// the conversion turned off.
func (t *table) despiteEncoding(ctx context.Context, fn func() error) error {
	err := fn()
	if !isEncodingError(err) {
		return err
	}
	if _, err := t.run(ctx, sql(`ROLLBACK`)); err != nil {
		return err
	}
	t.unconverted = true
	defer func() { t.unconverted = false }()
	return fn()
}

// convert replaces an unconverted value of a column with its UTF-8, or returns the row's flaw.
func (t *table) convert(ctx context.Context, column string, value *[]byte) (flaw, err error) {
	if !bytes.ContainsFunc(*value, func(r rune) bool { return r > 0x7f }) {
		return nil, nil
	}
	results, err := t.run(ctx, sql(`SAVEPOINT converting`),
		sql(`SELECT encode(convert(decode($1, 'hex'), getdatabaseencoding(), 'UTF8'), 'hex')`, hex.EncodeToString(*value)), sql(`RELEASE converting`))
	if isEncodingError(err) {
		flaw = &problem.Problem{Status: fasthttp.StatusBadRequest, Message: column + " cannot be read as UTF-8", Detail: err.Error()}
		_, err = t.run(ctx, sql(`ROLLBACK TO converting`), sql(`RELEASE converting`))
	} else if err == nil {
		*value, err = hex.AppendDecode(nil, results[1].Rows[0][0])
	}
	return flaw, err
}

// shown returns a value that may be unconverted as valid text.
func shown(value []byte) string { return strings.ToValidUTF8(string(value), "\uFFFD") }

// selectBatch reads a request only if it is within the limit, and stops after maxBatchBytes. Its last
// column is false for a row that another transaction has locked, or has just changed.
const selectBatch = `WITH batch AS MATERIALIZED (
		SELECT * FROM (SELECT *, sum(least(size, $2)) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) - least(size, $2) AS before
			FROM (SELECT id, {key} AS key, left(app::text, 300) AS app, request, octet_length(request::text) AS size, {created} AS created_at,
					{trace} AS trace, {tag} AS tag, {version} AS version
				FROM {table} WHERE {waits} AND id NOT IN (SELECT unnest($4::bigint[])) ORDER BY id LIMIT $1) AS oldest) AS summed
		WHERE before < $3),
	ours AS MATERIALIZED (SELECT id, {version} FROM {table} WHERE id = ANY (ARRAY (SELECT id FROM batch)) {lock})
	SELECT id, key, app, size, CASE WHEN size <= $2 THEN request END, extract(epoch FROM clock_timestamp() - created_at), trace, tag,
		(id, version) IN (SELECT * FROM ours)
	FROM batch ORDER BY id`

// selectLocked selects, among the given ids, the pending rows that another transaction has locked.
const selectLocked = `WITH ours AS MATERIALIZED (SELECT id FROM {table} WHERE id = ANY ($1::bigint[]) {lock})
	SELECT id FROM {table} WHERE id = ANY ($1::bigint[]) AND {waits} AND id NOT IN (SELECT id FROM ours)`

// read leaves its transaction open. Its advisory lock keeps the rows from a second reader, such as a
// server that was given the same table by mistake, which would otherwise skip ahead.
func (t *table) read(ctx context.Context, limit int) (batch []item, more bool, err error) {
	select {
	case err := <-t.rival:
		if err != nil {
			t.driver.sawTwo.Store(true)
			return nil, false, err
		}
	default:
	}
	limit = min(limit, t.fitting) // the database measures each row up to the limit
	err = t.despiteEncoding(ctx, func() error {
		rows, err := t.lockOldest(ctx, limit)
		if err == nil {
			batch, more, err = t.itemsOf(ctx, rows, limit)
		}
		return err
	})
	return batch, more, err
}

// lockOldest starts a transaction, and returns the rows of selectBatch.
func (t *table) lockOldest(ctx context.Context, limit int) ([][][]byte, error) {
	run, statements := t.start, []statement{sql(`SELECT pg_advisory_xact_lock(hashtext('harepost'), $1::regclass::oid::int)`, t.name), planInOrder}
	if len(t.held.sequences) > 0 {
		results, err := t.start(ctx, append(statements, sql(selectLocked, t.held.ids(true)))...)
		if err != nil {
			return nil, err
		}
		locked := map[int64]bool{}
		for _, row := range results[len(statements)].Rows {
			locked[integer(row[0])] = true
		}
		t.held.keep(locked)
		run, statements = t.run, nil
	}
	results, err := run(ctx, append(statements,
		sql(selectBatch, strconv.Itoa(limit), strconv.Itoa(t.in.call.RequestBytes), strconv.Itoa(maxBatchBytes), t.held.ids(false)))...)
	if err != nil {
		return nil, err
	}
	return results[len(statements)].Rows, nil
}

// itemsOf returns the rows of selectBatch that need not wait for a lock.
func (t *table) itemsOf(ctx context.Context, rows [][][]byte, limit int) (batch []item, more bool, err error) {
	batch = make([]item, 0, len(rows))
	total := 0
	for _, row := range rows {
		var flaw error
		for i, column := range [...]string{1: "key", 2: "app", 4: "request"} {
			if t.unconverted && column != "" && flaw == nil {
				if flaw, err = t.convert(ctx, column, &row[i]); err != nil {
					return nil, false, err
				}
			}
		}
		if flaw == nil {
			flaw = checkName("key", row[1])
		}
		id, isLocked := integer(row[0]), string(row[8]) != "t"
		it := item{
			position: uint64(max(id, 0)), key: string(row[1]), app: string(row[2]), size: int(number(row[3])), request: row[4],
			age: time.Duration(number(row[5]) * float64(time.Second)), receipt: slices.Concat(row[0], []byte(" "), row[7]),
			traceparent: shown(row[6]), flaw: flaw,
		}
		total += min(it.size, t.in.call.RequestBytes)
		if mayWait := isLocked || len(t.held.sequences) > 0; !mayWait || !t.held.hold(id, t.in.sequenceOf(&it), isLocked, it.age) {
			batch = append(batch, it)
		}
	}
	if len(rows) > 0 {
		t.driver.showing = t.doubtful
	}
	t.fitting = min(2*t.fitting, maxBatch)
	if total >= maxBatchBytes {
		t.fitting = 2 * len(rows)
	}
	advances := len(batch) > 0 || t.held.count < maxHeldRows
	return batch, advances && (len(rows) == limit || total >= maxBatchBytes), nil
}

func integer(text []byte) int64 {
	n, _ := strconv.ParseInt(string(text), 10, 64) // the column is one
	return n
}

func number(text []byte) float64 {
	n, _ := strconv.ParseFloat(string(text), 64) // NULL is 0
	return n
}

// An array is the text of an array parameter.
type array []byte

func (a *array) add(element []byte) {
	*a = append(*a, ',', '"')
	for _, c := range element {
		if c == '"' || c == '\\' {
			*a = append(*a, '\\')
		}
		*a = append(*a, c)
	}
	*a = append(*a, '"')
}

func (a array) String() string { return "{" + string(a[min(len(a), 1):]) + "}" }

// rows names rows by id and tag, because a new table can repeat an id.
type rows struct {
	ids, tags array
	count     int
}

func (r *rows) add(receipt []byte) {
	id, tag, _ := bytes.Cut(receipt, []byte(" "))
	if _, err := strconv.ParseInt(string(id), 10, 64); err == nil { // the source may have been of another kind
		r.ids.add(id)
		r.tags.add(tag)
		r.count++
	}
}

// isGiven also matches the key itself, which the receipts of release 0.3.0 always have.
const (
	isGiven    = ` WHERE t.id = ANY ($1::bigint[]) AND t.id = given.id AND (t.key::text = given.tag OR {tag} = given.tag)`
	given      = `unnest($1::bigint[], $2::text[]) AS given (id, tag)` + isGiven
	deleteRows = `DELETE FROM {table} USING ` + given
	countRows  = `SELECT count(*) FROM {table}, ` + given
	refuseRows = `UPDATE {table} SET error = left(given.error, {error chars})
		FROM unnest($1::bigint[], $2::text[], $3::text[]) AS given (id, tag, error)` + isGiven
)

func (t *table) remove(ctx context.Context, receipts [][]byte) error {
	var gone rows
	for _, receipt := range receipts {
		gone.add(receipt)
	}
	ids, tags := gone.ids.String(), gone.tags.String()
	results, err := t.start(ctx, sql(deleteRows, ids, tags), sql(countRows, ids, tags), commit)
	if err == nil && number(results[1].Rows[0][0]) > 0 {
		return errors.New("accepted rows stay in the table after their DELETE: let its policies and triggers allow that")
	}
	return err
}

func (t *table) settle(ctx context.Context, batch []item) error {
	var gone, kept rows
	var receipts [][]byte
	var reasons array
	for i := range batch {
		switch it := &batch[i]; it.outcome {
		case accepted:
			gone.add(it.receipt)
			receipts = append(receipts, it.receipt)
		case refused:
			kept.add(it.receipt)
			reasons.add([]byte(it.reason))
		}
	}
	var statements []statement
	if gone.count > 0 {
		statements = append(statements, sql(deleteRows, gone.ids.String(), gone.tags.String()))
	}
	if kept.count > 0 {
		statements = append(statements, sql(refuseRows, kept.ids.String(), kept.tags.String(), reasons.String()))
	}
	results, err := t.run(ctx, append(statements, commit)...)
	switch {
	case err != nil:
		return err
	case gone.count > 0 && results[0].CommandTag.RowsAffected() < int64(gone.count):
		return t.remove(ctx, receipts) // either they were deleted already, or the DELETE has no effect
	case kept.count > 0 && results[len(results)-2].CommandTag.RowsAffected() == 0:
		return errors.New("refused rows do not take their error: let the table's policies and triggers allow that UPDATE")
	}
	return nil
}

// MaxCount bounds the rows that are counted, so that a large backlog costs the database little.
const MaxCount = 100_000

// count also notices a change of the table's shape or policies.
func (t *table) count(ctx context.Context, _ bool) (pending, refused int64, err error) {
	if err := t.inspect(ctx); err != nil {
		return 0, 0, err
	}
	results, err := t.start(ctx, planInOrder, countAll, commit)
	if err != nil {
		return 0, 0, err
	}
	row := results[1].Rows[0]
	if pending, refused = integer(row[0]), integer(row[1]); pending+refused > 0 {
		t.driver.showing = t.doubtful
	}
	if t.doubtful != "" && t.doubtful != t.driver.showing && t.liveRows > 0 {
		return 0, 0, t.policyError(fmt.Sprintf("it sees none of about %d rows under the policy %.200s", t.liveRows, t.doubtful), "exempt it from restrictive policies, and ")
	}
	return pending, refused, nil
}

var countAll = sql(`SELECT (SELECT count(*) FROM (SELECT FROM {table} WHERE {waits} ORDER BY id LIMIT $1) AS pending),
	(SELECT count(*) FROM (SELECT FROM {table} WHERE {refused} ORDER BY id LIMIT $1) AS refused)`, strconv.Itoa(MaxCount))

func (t *table) list(ctx context.Context, after uint64, limit int) (list []Refusal, err error) {
	var results []*pgconn.Result
	err = t.despiteEncoding(ctx, func() (err error) {
		results, err = t.start(ctx, sql(`SELECT id, left({key}, 256), left(app::text, 256), left(error, 1100), octet_length(request::text), extract(epoch FROM {created})
			FROM {table} WHERE {refused} AND id > $1::bigint ORDER BY id LIMIT $2`, strconv.FormatUint(after, 10), strconv.Itoa(limit)), commit)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, row := range results[0].Rows {
		list = append(list, Refusal{uint64(integer(row[0])), shown(row[1]), shown(row[2]), shown(row[3]), int(number(row[4])), time.UnixMilli(int64(number(row[5]) * 1000))})
	}
	return list, nil
}

// maxScanned bounds the refused rows that a search examines, and the waiting ones.
const maxScanned = 10_000

// selectMarked only looks for patterns in a request's text, because the JSON operators fail on some
// valid requests, such as with \u0000.
const selectMarked = `SELECT id, key, left(app::text, 256), left(error, 1100), left(request::text, $3), octet_length(request::text), trace,
		extract(epoch FROM created_at)
	FROM ((` + selectExamined + `{refused} ORDER BY id DESC LIMIT $2) UNION ALL (` + selectExamined + `{waits} ORDER BY id LIMIT $2)) AS examined
	WHERE lower(concat('"', key, '"', trace, request::text) COLLATE "C") LIKE ANY ($1::text[])`

const selectExamined = `SELECT id, {key} AS key, app, error, request, {created} AS created_at, {trace} AS trace FROM {table} WHERE `

// patternsOf returns patterns of LIKE that match at least the rows with one of the terms. A character
// that JSON may escape becomes a wildcard.
func patternsOf(terms search.Terms) (patterns array) {
	for _, t := range terms {
		patterns.add([]byte(`%"` + escapable.ReplaceAllString(strings.ToLower(t.Text), "%") + `"%`))
		if t.TraceID != "" {
			patterns.add([]byte("%-" + t.TraceID + "-%"))
		}
	}
	return patterns
}

var escapable = regexp.MustCompile(`[^a-z0-9 _.:-]+`)

// scan holds one row at a time.
func (t *table) scan(ctx context.Context, terms search.Terms, _ int64, visit func(*item) bool) (unread string, _ error) {
	args := [][]byte{[]byte(patternsOf(terms).String()), []byte(strconv.Itoa(maxScanned)), []byte(strconv.Itoa(t.in.call.RequestBytes))}
	visited := map[int64]bool{}
	err := t.despiteEncoding(ctx, func() error {
		// The end of ctx only closes the connection.
		if _, err := t.start(ctx, sql(`SELECT set_config('statement_timeout', $1, true)`, strconv.FormatInt(searchTimeout.Milliseconds(), 10))); err != nil {
			return err
		}
		rows := t.host.conn.ExecParams(ctx, t.words.Replace(selectMarked), args, nil, nil, nil)
		for rows.NextRow() {
			row := rows.Values()
			id := integer(row[0])
			it := item{
				position: uint64(max(id, 0)), key: shown(row[1]), app: shown(row[2]), reason: shown(row[3]), request: row[4], size: int(number(row[5])),
				traceparent: shown(row[6]), storedAt: time.UnixMilli(int64(number(row[7]) * 1000)),
			}
			if !visited[id] && !visit(&it) && it.size > len(it.request) {
				unread = "the end of its row " + string(row[0]) + ", which is too large and may have the text"
			}
			visited[id] = true
		}
		_, err := rows.Close()
		return err
	})
	if err != nil {
		return "", err
	}
	results, err := t.run(ctx, countAll, commit)
	if err != nil {
		return "", err
	}
	if counts := results[0].Rows[0]; max(integer(counts[0]), integer(counts[1])) > maxScanned {
		unread = "its rows beyond the newest " + phrase.Count(maxScanned) + " refused ones and as many of the oldest waiting ones"
	}
	return unread, nil
}

func (t *table) retry(ctx context.Context) (int64, error) {
	return t.change(ctx, `UPDATE {table} SET error = {no error} WHERE {refused}`)
}

func (t *table) purge(ctx context.Context) (int64, error) {
	return t.change(ctx, `DELETE FROM {table} WHERE {refused}`)
}

func (t *table) change(ctx context.Context, text string) (int64, error) {
	results, err := t.start(ctx, sql(text), commit)
	if err != nil {
		return 0, err
	}
	return results[0].CommandTag.RowsAffected(), nil
}

func (t *table) close() {
	t.stopWatch()
	t.watcher.Wait()
	closeConn(t.host.conn)
}
