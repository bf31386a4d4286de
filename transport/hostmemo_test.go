package transport

import (
	"strconv"
	"testing"
)

func TestHostMemoKeepsTheRecentHostsAndForgetsOlderOnes(t *testing.T) {
	var m hostMemo[int]
	host := func(i int) destination { return destination{host: strconv.Itoa(i)} }
	const hosts = 3 * memoHosts
	for i := range hosts {
		m.change(host(i), func(int) int { return i + 1 })
	}
	n := 0
	for i := range m.shards {
		n += len(m.shards[i].recent) + len(m.shards[i].older)
	}
	if n > 2*memoHosts || m.get(host(0)) != 0 {
		t.Errorf("it has %d hosts, and %d for the first", n, m.get(host(0)))
	}
	const old = hosts - memoHosts*2/3 // the shards fill unevenly
	if was := m.change(host(old), func(v int) int { return -v }); was != old+1 || m.get(host(old)) != -was {
		t.Errorf("a recent host had %d, and has %d", was, m.get(host(old)))
	}
}
