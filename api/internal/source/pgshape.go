package source

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// A shape is what the catalog says of a table. Migration tools make tables that differ from ours.
type shape struct {
	words   *strings.Replacer // completes a statement for the table
	canLock bool              // the role may lock rows, which takes the right and a policy for UPDATE

	role     string
	secured  bool   // row-level security applies to the role
	doubtful string // the policies that were not made for the role and may hide rows, with their terms
	liveRows int64  // by the statistics, which ignore policies
}

const selectColumns = `SELECT attname, format_type(coalesce(nullif(typbasetype, 0), atttypid), NULL), typcategory, attnotnull, atttypmod - 4,
		atthasdef OR attidentity <> '' OR EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisunique AND indnkeyatts = 1 AND indkey[0] = attnum)
	FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped`

// selectAccess considers the policies that apply to the role. Those that name it are deliberate.
const selectAccess = `WITH policy AS (
		SELECT polname, polcmd::text AS command, polpermissive AS permits, pg_get_expr(polqual, polrelid) AS terms,
			EXISTS (SELECT FROM pg_roles WHERE oid = ANY (polroles) AND rolname = current_user) AS named
		FROM pg_policy WHERE polrelid = $1::regclass AND polqual IS NOT NULL
			AND (0 = ANY (polroles) OR EXISTS (SELECT FROM pg_roles WHERE oid = ANY (polroles) AND pg_has_role(oid, 'USAGE')))),
	reading AS (SELECT * FROM policy WHERE command IN ('r', '*'))
	SELECT relkind IN ('r', 'p'), has_any_column_privilege(oid, 'UPDATE'), current_user, row_security_active(oid),
		(SELECT string_agg(command, '') FROM policy WHERE permits),
		(SELECT string_agg(polname || ' USING ' || terms, ', ' ORDER BY polname) FROM reading WHERE terms <> 'true' AND NOT named
			AND NOT (permits AND EXISTS (SELECT FROM reading WHERE permits AND (terms = 'true' OR named)))),
		pg_stat_get_live_tuples(oid)
	FROM pg_class WHERE oid = $1::regclass`

type column struct {
	typ, category     string
	notNull, distinct bool
	maxChars          int // not positive: any
}

// requiredColumns have the definitions that mend them. A column is read as text unless fits is set.
var requiredColumns = []struct {
	name, definition, need string
	fits                   func(column) bool
}{
	{"id", "bigint GENERATED ALWAYS AS IDENTITY UNIQUE", "a rising number that is never NULL", func(c column) bool { return c.category == "N" && c.notNull && c.distinct }},
	{"key", "uuid DEFAULT gen_random_uuid()", "", nil},
	{"app", "text", "", nil},
	{"request", "json", "json", func(c column) bool { return c.category == "S" || c.typ == "json" || c.typ == "jsonb" }},
	{"created_at", "timestamptz DEFAULT clock_timestamp()", "a timestamp", func(c column) bool { return c.typ == "date" || strings.HasPrefix(c.typ, "timestamp") }},
	{"error", "text", "text", func(c column) bool { return c.category == "S" }},
}

// inspect reads the table's shape. Its error has the SQL that mends the table.
func (t *table) inspect(ctx context.Context) error {
	results, err := t.run(ctx, sql(selectColumns, t.name), sql(selectAccess, t.name))
	if err != nil {
		return err
	}
	is := func(value []byte) bool { return string(value) == "t" }
	access, columns := results[1].Rows[0], map[string]column{}
	isTable := is(access[0]) // not a view, whose columns show no constraints
	for _, row := range results[0].Rows {
		columns[string(row[0])] = column{string(row[1]), string(row[2]), is(row[3]), is(row[5]) || !isTable, int(number(row[4]))}
	}
	if id, ok := columns["id"]; ok && !isTable {
		id.notNull = true
		columns["id"] = id
	}
	if err := checkColumns(t.name, columns); err != nil {
		return err
	}
	s := shape{role: string(access[2]), secured: is(access[3]), liveRows: int64(number(access[6]))}
	permits := func(command string) bool { return !s.secured || strings.ContainsAny(string(access[4]), command+"*") }
	s.canLock = is(access[1]) && permits("w")
	if s.secured {
		s.doubtful = string(access[5])
	}
	s.words = wordsFor(t.name, columns, isTable, s.canLock)
	t.shape = s
	if !permits("r") || !permits("d") {
		return t.policyError("no policy lets it read and delete rows", "")
	}
	return nil
}

func (t *table) policyError(cause, more string) error {
	return fmt.Errorf("row-level security applies to the role %s, and %s; %srun: CREATE POLICY harepost ON %s TO %s USING (true);",
		t.role, cause, more, t.name, quoteName(t.role))
}

func checkColumns(table string, columns map[string]column) error {
	var flaws, mends []string
	alter := func(format string, args ...any) {
		mends = append(mends, "ALTER TABLE "+table+" "+fmt.Sprintf(format, args...)+";")
	}
	for _, want := range requiredColumns {
		c, exists := columns[want.name]
		switch {
		case !exists:
			flaws = append(flaws, "it has no column "+want.name)
		case want.fits == nil || want.fits(c):
			continue
		default:
			flaws = append(flaws, fmt.Sprintf("its column %s (%s) must be %s", want.name, c.typ, want.need))
			if want.name == "request" && c.typ == "bytea" {
				alter("ALTER request TYPE json USING convert_from(request, 'UTF8')::json")
				continue
			}
			alter("RENAME %s TO former_%[1]s", want.name)
		}
		alter("ADD %s %s", want.name, want.definition)
	}
	if flaws == nil {
		return nil
	}
	return fmt.Errorf("the table is no outbox: %s; run: %s", strings.Join(flaws, ", "), strings.Join(mends, " "))
}

// zeroKey is the key that an ORM inserts for a field without a value.
const zeroKey = "00000000-0000-0000-0000-000000000000"

// wordsFor returns the meanings of the words in braces that statements have.
func wordsFor(table string, columns map[string]column, isTable, canLock bool) *strings.Replacer {
	choose := func(condition bool, yes, no string) string {
		if condition {
			return yes
		}
		return no
	}
	_, hasTrace := columns["traceparent"]
	reason := columns["error"]
	version := choose(isTable, "t.xmin::text", "''::text")
	// The fingerprint tells a row from one that had its id before a failover or in an earlier table.
	fingerprint := `'row-' || t.id || '-' || to_hex(hashtextextended(concat(CASE WHEN t.created_at > 'epoch' AND isfinite(t.created_at)
		THEN extract(epoch FROM t.created_at)::numeric(30, 6)::text ELSE ` + version + ` END, ' ', t.app, ' ', t.request) COLLATE "C", 0))`
	hasKey := `t.key::text NOT IN ('', '` + zeroKey + `')`
	isPlain := choose(columns["key"].typ == "uuid", "", ` AND t.key::text COLLATE "C" !~ '[^ -~]' AND octet_length(t.key::text) <= 256`)
	return strings.NewReplacer(
		"{table}", table+" AS t",
		"{waits}", `(t.error IS NULL OR t.error = '')`,
		"{refused}", `t.error <> ''`,
		"{key}", `CASE WHEN `+hasKey+` THEN left(t.key::text, 1100) ELSE `+fingerprint+` END`,
		"{tag}", `CASE WHEN `+hasKey+isPlain+` THEN t.key::text ELSE `+fingerprint+` END`, // short and in ASCII, for a receipt
		"{version}", version,
		"{trace}", choose(hasTrace, "left(t.traceparent::text, 100)", "NULL::text"),
		// An infinite time would fail a whole batch, and NULL or an ORM's zero time is none.
		"{created}", `CASE WHEN t.created_at > 'epoch' THEN least(t.created_at, clock_timestamp()) ELSE clock_timestamp() END`,
		"{lock}", choose(canLock, "FOR UPDATE SKIP LOCKED", ""),
		"{no error}", choose(reason.notNull, "''", "NULL"),
		"{error chars}", choose(reason.maxChars > 0, strconv.Itoa(reason.maxChars), "1100"),
	)
}
