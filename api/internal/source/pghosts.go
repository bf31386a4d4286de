package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/harepost/harepost/internal/wake"
)

const (
	// hostGrace is how long the other hosts may take once a writable one is found.
	hostGrace = time.Second
	// hostInterval is how often a reader looks for a second writable host.
	hostInterval = 5 * time.Second
)

// A host is one server of a URL, or a pooler before it.
type host struct {
	address string
	config  *pgconn.Config

	conn   *pgconn.PgConn // set by dial, like the rest
	server string         // the same for all ways to one server
	err    error
}

// waysOf returns the hosts of a configuration, each with and without TLS as its mode allows.
func waysOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

// hosts returns the URL's hosts. With anyHost they count as one, of which the first writable is used.
func (p *postgres) hosts() (hosts []host, _ error) {
	c, err := p.settings()
	if err != nil {
		return nil, err
	}
	for _, way := range waysOf(c) {
		address := net.JoinHostPort(way.Host, strconv.Itoa(int(way.Port)))
		if last := len(hosts) - 1; last >= 0 && (p.anyHost || hosts[last].address == address) {
			hosts[last].config.Fallbacks = append(hosts[last].config.Fallbacks, way)
			continue
		}
		own := c.Copy()
		own.Host, own.Port, own.TLSConfig, own.Fallbacks = way.Host, way.Port, way.TLSConfig, nil
		hosts = append(hosts, host{address: address, config: own})
	}
	return hosts, nil
}

// dial connects if the host is writable.
func (h *host) dial(ctx context.Context) {
	h.config.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		results, err := conn.Exec(ctx, `SELECT current_setting('transaction_read_only'), extract(epoch FROM pg_postmaster_start_time())`).ReadAll()
		if err != nil {
			return err
		}
		if row := results[0].Rows[0]; string(row[0]) == "off" {
			h.server = string(row[1])
			return nil
		}
		return errors.New("it is read-only, such as a standby: name the primary in the URL")
	}
	if h.conn, h.err = pgconn.ConnectConfig(ctx, h.config); h.err == nil {
		return
	}
	text := strings.Join(strings.Fields(h.err.Error()), " ") // it has a line for each address
	if strings.Contains(text, "unrecognized configuration parameter") || strings.Contains(text, "unsupported startup parameter") {
		text = "neither Harepost nor the database knows a parameter, so remove it from the URL: " + text
	}
	h.err = errors.New(text)
}

// dialWritable connects to the only writable server. Of two, either may have rows that the other lacks.
func (p *postgres) dialWritable(ctx context.Context) (found *host, others []host, err error) {
	hosts, err := p.hosts()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var dialing sync.WaitGroup
	for i := range hosts {
		dialing.Go(func() {
			hosts[i].dial(ctx)
			if hosts[i].err == nil && !p.sawTwo.Load() {
				time.AfterFunc(hostGrace, cancel)
			}
		})
	}
	dialing.Wait()
	first := slices.IndexFunc(hosts, func(h host) bool { return h.err == nil })
	var failures []string
	for i, h := range hosts {
		if h.err != nil {
			failures = append(failures, h.err.Error())
		}
		if i != first {
			others = append(others, h)
		}
	}
	if first < 0 {
		return nil, nil, errors.New(strings.Join(failures, "; "))
	}
	found = &hosts[first]
	for i := range others {
		if rival := found.compare(&others[i]); rival != nil {
			err = rival
		}
	}
	p.sawTwo.Store(err != nil)
	if err != nil {
		closeConn(found.conn)
	}
	return found, others, err
}

// compare closes a host that was dialed, and returns an error if it is a second writable server.
func (h *host) compare(other *host) error {
	if other.err != nil {
		return nil
	}
	closeConn(other.conn)
	if other.server == h.server {
		return nil
	}
	return fmt.Errorf("two hosts are writable, %s and %s, so none is read: move the former primary's rows over, then stop it or remove it from the URL", h.address, other.address)
}

// watch returns an error when one of the others becomes writable too, or nil when ctx ends.
func (h *host) watch(ctx context.Context, others []host) error {
	for wake.After(ctx, hostInterval) == nil {
		for i := range others {
			others[i].dial(ctx)
			if err := h.compare(&others[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func closeConn(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}
