package sources

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/compat"
	"github.com/harepost/harepost/test/must"
)

// describeTable returns rows like "column app: text". A new NOT NULL or CHECK, and a new column
// without a default, are burdens on the programs that insert.
const describeTable = `
	WITH c AS (SELECT * FROM information_schema.columns WHERE table_name = 'harepost_outbox')
	SELECT 'column ' || column_name || ': ' || fact FROM c, unnest(ARRAY[
		data_type, 'default ' || column_default, 'generated ' || identity_generation,
		CASE is_nullable WHEN 'YES' THEN 'nullable' END]) AS fact WHERE fact IS NOT NULL
	UNION ALL SELECT 'table: requires ' || column_name FROM c WHERE is_nullable = 'NO' AND column_default IS NULL AND is_identity = 'NO'
	UNION ALL SELECT 'table: requires ' || replace(pg_get_constraintdef(oid), ', ', ',')
		FROM pg_constraint WHERE conrelid = 'harepost_outbox'::regclass AND contype <> 'n'`

// Programs that insert into a release's table can insert into the one that this program prints.
func TestCompatOutboxTableIsKept(t *testing.T) {
	t.Parallel()
	items := compat.Items{}
	for _, row := range newDatabase(t).exec(describeTable) {
		name, fact, _ := strings.Cut(row, ": ")
		items.Add(name, fact)
	}
	compat.Keep(t, "outbox-table", items)
}

// The server needs no column, index or right beyond those that a release has printed.
func TestCompatReleasedOutboxTablesWork(t *testing.T) {
	t.Parallel()
	for version, statements := range compat.Released(t, "outbox.sql", outboxSQL(t)) {
		t.Run(version, func(t *testing.T) {
			db, in := databaseWith(t, statements), newInbox(t)
			n := startNode(t, sourceAt(db.Address))
			db.exec(insert("", in.send(`"send"`)) + insert("later", `{"eventType":"paid","payload":{"n":1}}`) + insert("", `{}`))
			must.Equal(t, "the send", in.await(t, 1), []string{"send"})
			n.awaitSource("has refused two rows", func(s *client.Source) bool { return s.Refused == 2 && s.Pending == 0 })
			n.run("sources refused harepost_outbox", 0, "later", "target")

			n.addApp("later", in)
			n.run("sources retry harepost_outbox", 0)
			must.Equal(t, "the message", in.await(t, 2)[1], `{"n":1}`)
			n.awaitSource("has refused one again", func(s *client.Source) bool { return s.Refused == 1 && s.Pending == 0 })
			n.run("sources purge harepost_outbox --yes", 0)
			db.awaitRows(0)

			db.exec(outboxSQL(t)) // users run it again after an upgrade
		})
	}
}
