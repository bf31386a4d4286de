package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Ports from firstPort to lastPort are below those that the kernel hands out by
// itself, so that a server finds its port free again after a restart.
const (
	firstPort = 12_000
	lastPort  = 32_000
)

var reserved struct {
	sync.Mutex
	ports map[int]bool
}

// FreeAddress returns an address of host with a port on which nothing listens, for a
// server that is started later, or more than once. No two calls in one process return
// the same port; processes that run concurrently start at random places.
func FreeAddress(host string) (string, error) {
	reserved.Lock()
	defer reserved.Unlock()
	if reserved.ports == nil {
		reserved.ports = map[int]bool{}
	}
	var last error
	for range 1000 {
		port := firstPort + rand.IntN(lastPort-firstPort)
		if reserved.ports[port] {
			continue
		}
		ln, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if err != nil {
			last = err
			continue
		}
		reserved.ports[port] = true
		return ln.Addr().String(), ln.Close()
	}
	return "", fmt.Errorf("harness: no free port from %d to %d on %s: %w", firstPort, lastPort, host, last)
}
