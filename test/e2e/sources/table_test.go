package sources

import (
	"os"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
)

// If this text changes, also add it to the tables of TestReleasedOutboxTablesWork.
func TestOutboxSQLIsAsExpected(t *testing.T) {
	t.Parallel()
	expected.File(t, "outbox.sql", outboxSQL(t))
}

// The server needs no column, index or right beyond those that a release has printed. Each file is
// named after the first release that printed its statements.
func TestReleasedOutboxTablesWork(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"outbox-0.3.0.sql", "outbox-0.4.0.sql"} {
		t.Run(name, func(t *testing.T) {
			statements, err := os.ReadFile("testdata/" + name)
			must.NoError(t, err)
			db, in := databaseWith(t, string(statements)), newInbox(t)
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
