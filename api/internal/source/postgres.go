package source

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/harepost/harepost/internal/outbox"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/search"
)

// postgres is the driver of an outbox table.
//
// It keeps no cursor, because a slow transaction commits behind one. All statements are unnamed, and
// all settings and locks end with their transaction, so it works through a pooler.
type postgres struct {
	url          string
	table        string // quoted
	passwordFile string
}

func newPostgres(l *location) (_ driver, name string, err error) {
	name = cmp.Or(l.take("table"), outbox.DefaultTable)
	p := &postgres{passwordFile: l.take("password_file")}
	if p.table, err = outbox.QuoteTable(name); err != nil {
		return nil, "", err
	}
	if inQuery := l.parameters.Has("password"); l.hasPassword() && inQuery || p.passwordFile != "" && (l.hasPassword() || inQuery) {
		return nil, name, errors.New("it has two passwords: give one, after the user, as password or as password_file")
	}
	p.url = "postgres://" + l.userinfo + l.hosts + l.path + "?" + strings.ReplaceAll(l.parameters.Encode(), "+", "%20")
	l.known = append(l.known, "password", "sslmode", "sslrootcert")
	return p, name, l.checkRest(true)
}

func (p *postgres) open(ctx context.Context, in *intake) (reader, error) {
	t, err := p.connect(ctx, in)
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (p *postgres) withRefusals(ctx context.Context, in *intake, fn func(refusals) error) error {
	t, err := p.connect(ctx, in)
	if err != nil {
		return err
	}
	defer t.close()
	return fn(t)
}

func (p *postgres) connect(ctx context.Context, in *intake) (*table, error) {
	c, err := pgconn.ParseConfig(p.url)
	if parsing, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parsing.ConnString = "the URL" // its own masking can miss a password
	}
	if err == nil && p.passwordFile != "" {
		c.Password, err = readSecret("password_file", p.passwordFile)
	}
	if err != nil {
		return nil, err
	}
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, 10*time.Second)
	c.RuntimeParams["client_encoding"] = "UTF8"
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], "harepost")
	conn, err := pgconn.ConnectConfig(ctx, c)
	if err != nil {
		return nil, errors.New(strings.Join(strings.Fields(err.Error()), " ")) // it has a line for each address
	}
	return &table{conn: conn, name: p.table, maxRequestBytes: in.call.RequestBytes, fitting: maxBatch}, nil
}

// A table is a connection to an outbox table. It implements reader and refusals.
type table struct {
	conn            *pgconn.PgConn
	name            string
	maxRequestBytes int
	fitting         int    // about twice the rows that the last batch had space for
	selectBatch     string // empty before the first read
}

// A statement is SQL, in which TABLE stands for the table, with its parameters.
type statement struct {
	sql  string
	args []string
}

func sql(text string, args ...string) statement { return statement{text, args} }

var (
	// The settings free the lock of a frozen reader, and make a commit survive a crash of the database.
	begin = []statement{
		sql(`BEGIN ISOLATION LEVEL READ COMMITTED`),
		sql(`SELECT set_config('idle_in_transaction_session_timeout', '15s', true), set_config('statement_timeout', '25s', true),
			CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END`),
	}
	commit = sql(`COMMIT`)
)

// run sends statements in one round trip, and returns their results.
func (t *table) run(ctx context.Context, statements ...statement) ([]*pgconn.Result, error) {
	var batch pgconn.Batch
	for _, s := range statements {
		args := make([][]byte, len(s.args))
		for i := range args {
			args[i] = []byte(s.args[i])
		}
		batch.ExecParams(strings.ReplaceAll(s.sql, "TABLE", t.name), args, nil, nil, nil)
	}
	results, err := t.conn.ExecBatch(ctx, &batch).ReadAll()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		switch e.Code {
		case "42P01", "42703": // the table or a column is undefined
			return nil, fmt.Errorf("%s; `harepost outbox sql` prints the table", e.Message)
		case "42501":
			return nil, fmt.Errorf("%s; `harepost outbox sql --role ROLE` prints the rights", e.Message)
		}
	}
	return results, err
}

// start is run in a new transaction. It returns only the results of the given statements.
func (t *table) start(ctx context.Context, statements ...statement) ([]*pgconn.Result, error) {
	results, err := t.run(ctx, append(begin[:len(begin):len(begin)], statements...)...)
	if err != nil {
		return nil, err
	}
	return results[len(begin):], nil
}

// createdAt is that column without infinite values, whose arithmetic would fail a whole batch.
const createdAt = `least(greatest(created_at, 'epoch'), clock_timestamp())`

// selectBatch reads a request only if it is within the limit, and stops after maxBatchBytes.
const selectBatch = `SELECT id, key, app, size, CASE WHEN size <= $2 THEN request END, extract(epoch FROM clock_timestamp() - ` + createdAt + `), trace
	FROM (SELECT *, sum(least(size, $2)) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) - least(size, $2) AS before
		FROM (SELECT id, key, left(app, 300) AS app, request, octet_length(request::text) AS size, created_at, TRACE AS trace
			FROM TABLE WHERE error IS NULL ORDER BY id LIMIT $1) AS oldest) AS summed
	WHERE before < $3 ORDER BY id`

// withTrace completes a statement for this table, whose column traceparent is optional.
func (t *table) withTrace(ctx context.Context, text string) (string, error) {
	results, err := t.run(ctx, sql(`SELECT FROM pg_attribute WHERE attrelid = $1::regclass AND attname = 'traceparent'`, t.name))
	if err != nil {
		return "", err
	}
	trace := "NULL::text"
	if results[0].CommandTag.RowsAffected() > 0 {
		trace = "left(traceparent::text, 100)"
	}
	return strings.ReplaceAll(text, "TRACE", trace), nil
}

// read leaves its transaction open. Its lock keeps the rows from a second reader, such as a server
// that was given the same table by mistake.
func (t *table) read(ctx context.Context, limit int) (batch []item, more bool, err error) {
	limit = min(limit, t.fitting) // the database measures each row up to the limit
	if t.selectBatch == "" {
		if t.selectBatch, err = t.withTrace(ctx, selectBatch); err != nil {
			return nil, false, err
		}
	}
	results, err := t.start(ctx,
		sql(`SELECT pg_advisory_xact_lock(hashtext('harepost'), $1::regclass::oid::int)`, t.name),
		sql(t.selectBatch, strconv.Itoa(limit), strconv.Itoa(t.maxRequestBytes), strconv.Itoa(maxBatchBytes)))
	if err != nil {
		return nil, false, err
	}
	rows, total := results[1].Rows, 0
	batch = make([]item, len(rows))
	for i, row := range rows {
		id, _ := strconv.ParseUint(string(row[0]), 10, 64) // it is only shown
		batch[i] = item{
			position: id, key: string(row[1]), app: string(row[2]), size: int(number(row[3])), request: row[4],
			age: time.Duration(number(row[5]) * float64(time.Second)), receipt: bytes.Join(row[:2], []byte(" ")),
			traceparent: string(row[6]),
		}
		total += min(batch[i].size, t.maxRequestBytes)
	}
	if t.fitting = min(2*t.fitting, maxBatch); total >= maxBatchBytes {
		t.fitting = 2 * len(rows)
	}
	return batch, len(rows) == limit || total >= maxBatchBytes, nil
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

// rows names rows by id and key, because a new table can repeat an id.
type rows struct {
	ids, keys array
	count     int
}

func (r *rows) add(receipt []byte) {
	id, key, _ := bytes.Cut(receipt, []byte(" "))
	if _, err := strconv.ParseInt(string(id), 10, 64); err == nil { // the source may have been of another kind
		r.ids.add(id)
		r.keys.add(key)
		r.count++
	}
}

const (
	given      = `unnest($1::bigint[], $2::text[]) AS given (id, key) WHERE t.id = ANY ($1::bigint[]) AND t.id = given.id AND t.key::text = given.key`
	deleteRows = `DELETE FROM TABLE AS t USING ` + given
	countRows  = `SELECT count(*) FROM TABLE AS t, ` + given
	refuseRows = `UPDATE TABLE AS t SET error = given.error FROM unnest($1::bigint[], $2::text[], $3::text[]) AS given (id, key, error)
		WHERE t.id = ANY ($1::bigint[]) AND t.id = given.id AND t.key::text = given.key`
)

func (t *table) remove(ctx context.Context, receipts [][]byte) error {
	var gone rows
	for _, receipt := range receipts {
		gone.add(receipt)
	}
	ids, keys := gone.ids.String(), gone.keys.String()
	results, err := t.start(ctx, sql(deleteRows, ids, keys), sql(countRows, ids, keys), commit)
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
		statements = append(statements, sql(deleteRows, gone.ids.String(), gone.keys.String()))
	}
	if kept.count > 0 {
		statements = append(statements, sql(refuseRows, kept.ids.String(), kept.keys.String(), reasons.String()))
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

func (t *table) count(ctx context.Context, _ bool) (pending, refused int64, err error) {
	results, err := t.run(ctx, sql(`SELECT (SELECT count(*) FROM (SELECT FROM TABLE WHERE error IS NULL ORDER BY id LIMIT $1) AS pending),
		(SELECT count(*) FROM (SELECT FROM TABLE WHERE error IS NOT NULL ORDER BY id LIMIT $1) AS refused)`, strconv.Itoa(MaxCount)))
	if err != nil {
		return 0, 0, err
	}
	row := results[0].Rows[0]
	return int64(number(row[0])), int64(number(row[1])), nil
}

func (t *table) list(ctx context.Context, after uint64, limit int) (list []Refusal, err error) {
	results, err := t.run(ctx, sql(`SELECT id, key, left(app, 256), left(error, 1100), octet_length(request::text), extract(epoch FROM `+createdAt+`)
		FROM TABLE WHERE error IS NOT NULL AND id > $1 ORDER BY id LIMIT $2`, strconv.FormatUint(after, 10), strconv.Itoa(limit)))
	if err != nil {
		return nil, err
	}
	for _, row := range results[0].Rows {
		id, _ := strconv.ParseUint(string(row[0]), 10, 64) // it is positive
		list = append(list, Refusal{id, string(row[1]), string(row[2]), string(row[3]), int(number(row[4])), time.UnixMilli(int64(number(row[5]) * 1000))})
	}
	return list, nil
}

// maxScanned bounds the refused rows that a search examines, and the waiting ones.
const maxScanned = 10_000

// selectMarked only looks for patterns in a request's text, because the JSON operators fail on some
// valid requests, such as with \u0000.
const selectMarked = `SELECT id, key, left(app, 256), left(error, 1100), left(request::text, $3), octet_length(request::text), trace,
		extract(epoch FROM ` + createdAt + `)
	FROM ((SELECT id, key, app, error, request, created_at, TRACE AS trace FROM TABLE WHERE error IS NOT NULL ORDER BY id DESC LIMIT $2) UNION ALL
		(SELECT id, key, app, error, request, created_at, TRACE FROM TABLE WHERE error IS NULL ORDER BY id LIMIT $2)) AS examined
	WHERE lower(concat('"', key, '"', trace, request::text) COLLATE "C") LIKE ANY ($1::text[])`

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
	text, err := t.withTrace(ctx, selectMarked)
	if err == nil { // the end of ctx only closes the connection
		_, err = t.start(ctx, sql(`SELECT set_config('statement_timeout', $1, true)`, strconv.FormatInt(searchTimeout.Milliseconds(), 10)))
	}
	if err != nil {
		return "", err
	}
	args := [][]byte{[]byte(patternsOf(terms).String()), []byte(strconv.Itoa(maxScanned)), []byte(strconv.Itoa(t.maxRequestBytes))}
	rows := t.conn.ExecParams(ctx, strings.ReplaceAll(text, "TABLE", t.name), args, nil, nil, nil)
	for rows.NextRow() {
		row := rows.Values()
		id, _ := strconv.ParseUint(string(row[0]), 10, 64) // it is only shown
		it := item{
			position: id, key: string(row[1]), app: string(row[2]), reason: string(row[3]), request: row[4], size: int(number(row[5])),
			traceparent: string(row[6]), storedAt: time.UnixMilli(int64(number(row[7]) * 1000)),
		}
		if !visit(&it) && it.size > len(it.request) {
			unread = "the end of its row " + string(row[0]) + ", which is too large and may have the text"
		}
	}
	if _, err := rows.Close(); err != nil {
		return "", err
	}
	pending, refused, err := t.count(ctx, false)
	if err != nil {
		return "", err
	}
	if max(pending, refused) > maxScanned {
		unread = "its rows beyond the newest " + phrase.Count(maxScanned) + " refused ones and as many of the oldest waiting ones"
	}
	_, err = t.run(ctx, commit)
	return unread, err
}

func (t *table) retry(ctx context.Context) (int64, error) {
	return t.change(ctx, `UPDATE TABLE SET error = NULL WHERE error IS NOT NULL`)
}

func (t *table) purge(ctx context.Context) (int64, error) {
	return t.change(ctx, `DELETE FROM TABLE WHERE error IS NOT NULL`)
}

func (t *table) change(ctx context.Context, text string) (int64, error) {
	results, err := t.start(ctx, sql(text), commit)
	if err != nil {
		return 0, err
	}
	return results[0].CommandTag.RowsAffected(), nil
}

func (t *table) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = t.conn.Close(ctx) // the socket is closed in any case
}
