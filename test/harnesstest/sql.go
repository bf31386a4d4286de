package harnesstest

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// SQL runs statements on a new connection to a PostgreSQL database, and returns the first column of
// the last one's rows.
func SQL(t testing.TB, url, statements string) (column []string) {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	results, err := conn.Exec(t.Context(), statements).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range results[len(results)-1].Rows {
		column = append(column, string(row[0]))
	}
	return column
}
