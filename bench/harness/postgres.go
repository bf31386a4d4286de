package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// ErrNoPostgres means that PostgreSQL's server is not installed.
var ErrNoPostgres = errors.New("harness: initdb is not found: install PostgreSQL's server")

// A Postgres is one PostgreSQL server on loopback, over all its restarts. Its superuser, postgres,
// needs no password. Its methods are for one goroutine at a time, except URL and Connect.
type Postgres struct {
	Address string // HOST:PORT
	Dir     string // has the data directory, "data"; the server can read other files there
	Process *Process

	programs string
}

// otherUser runs a server in place of root, which PostgreSQL refuses.
const otherUser = 65534

// Unprivileged returns a command line that runs without root, and still dies with this process.
func Unprivileged(args ...string) []string {
	if os.Geteuid() != 0 {
		return args
	}
	id := fmt.Sprint(otherUser)
	return append([]string{"setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "KILL"}, args...)
}

// NewPostgres creates a database in a new directory below parent, without starting it. Under root,
// other users must be able to enter parent. The caller must call Close.
func NewPostgres(ctx context.Context, parent string) (_ *Postgres, err error) {
	initdb, err := exec.LookPath("initdb")
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); err != nil && len(debian) > 0 {
		initdb = debian[len(debian)-1]
	} else if err != nil {
		return nil, ErrNoPostgres
	}
	p := &Postgres{programs: filepath.Dir(initdb)}
	if p.Address, err = FreeAddress("127.0.0.1"); err != nil {
		return nil, err
	}
	if parent, err = filepath.Abs(parent); err == nil {
		p.Dir, err = os.MkdirTemp(parent, "postgres-*")
	}
	if err == nil && os.Geteuid() == 0 {
		err = os.Chown(p.Dir, otherUser, otherUser)
	}
	if err == nil {
		cmd := Unprivileged(initdb, "--pgdata", filepath.Join(p.Dir, "data"), "--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync")
		if text, failure := exec.CommandContext(ctx, cmd[0], cmd[1:]...).CombinedOutput(); failure != nil {
			err = fmt.Errorf("%w: %s", failure, text)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("harness: create a database: %w", err), p.Close())
	}
	return p, nil
}

// URL returns the URL of the database for its superuser. More parameters can follow it.
func (p *Postgres) URL() string {
	return "postgres://postgres@" + p.Address + "/postgres?sslmode=disable"
}

// Connect connects as the superuser.
func (p *Postgres) Connect(ctx context.Context) (*pgconn.PgConn, error) {
	return pgconn.Connect(ctx, p.URL())
}

// Start starts the server with settings such as "fsync=off", and waits until it accepts connections.
func (p *Postgres) Start(ctx context.Context, settings ...string) (err error) {
	host, port, _ := net.SplitHostPort(p.Address)
	args := []string{filepath.Join(p.programs, "postgres"), "-D", filepath.Join(p.Dir, "data"), "-h", host, "-p", port, "-k", ""}
	for _, s := range settings {
		args = append(args, "-c", s)
	}
	if p.Process, err = Start(Command{Name: "postgres", Args: Unprivileged(args...)}); err != nil {
		return err
	}
	return Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		if !p.Process.Running() {
			return false, p.Process.explain("ended before it was ready")
		}
		conn, err := p.Connect(ctx)
		return err == nil && conn.Close(ctx) == nil, nil
	})
}

// Stop shuts the server down. With crash it writes no checkpoint, so the next start has to recover.
func (p *Postgres) Stop(ctx context.Context, crash bool) error {
	if p.Process == nil {
		return nil
	}
	signal := syscall.SIGINT
	if crash {
		signal = syscall.SIGQUIT
	}
	return errors.Join(p.Process.Signal(signal), p.Process.Wait(ctx))
}

// Close ends the server, and deletes its data.
func (p *Postgres) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return errors.Join(p.Stop(ctx, true), os.RemoveAll(p.Dir))
}
