// Package outbox declares the PostgreSQL outbox table, into which an application inserts requests for
// the server to read. It has no I/O and no goroutines.
package outbox

import (
	"fmt"
	"regexp"
	"strings"
)

// DefaultTable is the table of a source that names none.
const DefaultTable = "harepost_outbox"

// A name leaves space for the suffixes of the indexes within PostgreSQL's 63 bytes.
var (
	tableName = regexp.MustCompile(`^([A-Za-z_]\w{0,62}\.)?[A-Za-z_]\w{0,54}$`)
	roleName  = regexp.MustCompile(`^[\w@.-]{1,63}$`)
)

// QuoteTable returns a table's name as SQL. It keeps the name's capitals.
func QuoteTable(name string) (string, error) {
	if !tableName.MatchString(name) {
		return "", fmt.Errorf("the table is %q; it must be NAME or SCHEMA.NAME, of letters, digits and underscores, with at most 55 in NAME", name)
	}
	return `"` + strings.Replace(name, ".", `"."`, 1) + `"`, nil
}

// The request is json, because jsonb would reorder and rewrite the payload. A logical replication of
// all tables needs the primary key to delete. Rows live briefly, so vacuum must not wait for a share
// of the table to die.
const create = `CREATE TABLE IF NOT EXISTS %[1]s (
  id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  key         uuid NOT NULL DEFAULT gen_random_uuid(),
  app         text,           -- the id or uid of a message's application; NULL for a send
  request     json NOT NULL,  -- the body of the API's request
  traceparent text,           -- the trace of the transaction, if it has one
  created_at  timestamptz NOT NULL DEFAULT clock_timestamp(),
  error       text            -- why Harepost has refused the row; set it to NULL to try again
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
CREATE INDEX IF NOT EXISTS "%[2]s_waiting" ON %[1]s (id) WHERE error IS NULL OR error = '';
CREATE INDEX IF NOT EXISTS "%[2]s_refused" ON %[1]s (id) WHERE error IS NOT NULL;
`

// SQL returns the statements that create a table. Unless role is empty, they grant it the rights
// that a source needs.
func SQL(table, role string) (string, error) {
	quoted, err := QuoteTable(table)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf(create, quoted, table[strings.IndexByte(table, '.')+1:])
	if role == "" {
		return text, nil
	}
	if !roleName.MatchString(role) {
		return "", fmt.Errorf("the role is %q; it must have 1 to 63 letters, digits and characters of _@.-", role)
	}
	if schema, _, ok := strings.Cut(quoted, "."); ok {
		text += fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO \"%s\";\n", schema, role)
	}
	return text + fmt.Sprintf("GRANT SELECT, DELETE, UPDATE (error) ON %s TO \"%s\";\n", quoted, role), nil
}
