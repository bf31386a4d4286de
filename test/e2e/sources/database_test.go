package sources

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A database has an outbox table, and the role relay with only the rights that the program prints.
type database struct {
	*harness.Postgres
	t *testing.T
}

const relayPassword = "p@ss word/?"

func newDatabase(t *testing.T) *database { return databaseWith(t, outboxSQL(t)) }

// databaseWith returns a database in which the statements have created the table.
func databaseWith(t *testing.T, statements string) *database {
	db := &database{harnesstest.Postgres(t), t}
	db.exec(`SET password_encryption = 'scram-sha-256'; CREATE ROLE relay LOGIN PASSWORD '` + relayPassword + `';` + statements)
	return db
}

func outboxSQL(t *testing.T) string {
	text, err := exec.Command(harnesstest.Program(t), "outbox", "sql", "--role", "relay").Output()
	must.NoError(t, err)
	return string(text)
}

// write writes a file that the servers can read, and returns its path.
func (db *database) write(name, text string) string {
	file := filepath.Join(db.Dir, name)
	must.NoError(db.t, os.WriteFile(file, []byte(text), 0o600))
	if os.Geteuid() == 0 {
		must.NoError(db.t, os.Chown(file, 65534, 65534))
	}
	return file
}

func (db *database) connect() *pgconn.PgConn {
	conn, err := db.Connect(db.t.Context())
	must.NoError(db.t, err)
	return conn
}

func (db *database) exec(sql string) (column []string) {
	db.t.Helper()
	return harnesstest.SQL(db.t, db.URL(), sql)
}

func insert(app, request string) string {
	return fmt.Sprintf(`INSERT INTO harepost_outbox (app, request) VALUES (nullif('%s', ''), $j$%s$j$);`, app, request)
}

// awaitRows waits until the table has n rows.
func (db *database) awaitRows(n int) {
	db.t.Helper()
	until(db.t, fmt.Sprint("the table has ", n, " rows"), func() (bool, any) {
		errors := db.exec(`SELECT coalesce(error, 'waits') FROM harepost_outbox`)
		return len(errors) == n, errors[:min(len(errors), 5)]
	})
}

// sourceAt returns the flag for the table at an address.
func sourceAt(address string, more ...string) string {
	return "--source=postgres://relay@" + address + "/postgres?account=shop" + strings.Join(more, "")
}

// A bouncer is PgBouncer in transaction mode. Its clients take turns on its two connections.
type bouncer struct {
	t               *testing.T
	address, config string
	process         *harness.Process
}

func (db *database) startBouncer() *bouncer {
	harnesstest.Need(db.t, "pgbouncer")
	b := &bouncer{t: db.t, address: harnesstest.Address(db.t)}
	_, own, _ := net.SplitHostPort(b.address)
	_, port, _ := net.SplitHostPort(db.Address)
	b.config = db.write("pgbouncer.ini", fmt.Sprintf("[databases]\npostgres = host=127.0.0.1 port=%s\n[pgbouncer]\n"+
		"listen_addr = 127.0.0.1\nlisten_port = %s\nunix_socket_dir =\nauth_type = trust\nauth_file = %s\n"+
		"pool_mode = transaction\ndefault_pool_size = 2\nmin_pool_size = 2\nserver_round_robin = 1\nserver_login_retry = 1\n",
		port, own, db.write("users.txt", `"relay" ""`+"\n")))
	b.start()
	db.t.Cleanup(func() { b.process.Kill() })
	return b
}

func (b *bouncer) start() {
	var err error
	b.process, err = harness.Start(harness.Command{Name: "pgbouncer", Args: harness.Unprivileged("pgbouncer", b.config)})
	must.NoError(b.t, err)
}
