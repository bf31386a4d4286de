package dnsclient

import (
	"bufio"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/transport/internal/hostname"
)

// systemConfig is the name resolution settings of the machine: the servers of
// resolv.conf and the entries of hosts. Both files are read again when they
// have changed, which is checked every systemConfigAge at most.
type systemConfig struct {
	resolvConf, hosts string
	// supplement adds settings that are in neither file, with mu held. It may be nil.
	supplement func()

	mu       sync.Mutex
	checked  time.Time
	stamps   [2]fileStamp // versions of resolvConf and hosts, as last read
	nservers []string
	suffixes []string // resolv.conf's search list
	minDots  int      // its option "ndots"
	names    map[string][]netip.Addr
}

const (
	systemConfigAge = 5 * time.Second
	maxServers      = 3       // as the C library
	maxSearch       = 32      // as Kubernetes allows; the C library has no limit
	maxHostsBytes   = 4 << 20 // size limit for the hosts file
)

// A fileStamp identifies a version of a file.
type fileStamp struct {
	modified time.Time
	bytes    int64
}

func newSystemConfig(resolvConf, hosts string) *systemConfig {
	return &systemConfig{resolvConf: resolvConf, hosts: hosts}
}

// servers returns the name servers to ask, in order.
func (s *systemConfig) servers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshLocked(time.Now())
	return s.nservers
}

// search returns the suffixes that complete a local name, in order, and the option "ndots".
func (s *systemConfig) search() (suffixes []string, minDots int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshLocked(time.Now())
	return s.suffixes, s.minDots
}

// hostAddrs returns the addresses of name in the hosts file.
func (s *systemConfig) hostAddrs(name string) []netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshLocked(time.Now())
	return s.names[name]
}

func (s *systemConfig) refreshLocked(now time.Time) {
	if !s.checked.IsZero() && now.Sub(s.checked) < systemConfigAge {
		return
	}
	first := s.checked.IsZero()
	s.checked = now
	if st := stampOf(s.resolvConf); first || st != s.stamps[0] {
		s.stamps[0] = st
		s.nservers, s.suffixes, s.minDots = readServers(s.resolvConf)
	}
	if st := stampOf(s.hosts); first || st != s.stamps[1] {
		s.stamps[1] = st
		s.names = readHosts(s.hosts)
	}
	if s.supplement != nil {
		s.supplement()
	}
}

func stampOf(path string) fileStamp {
	info, err := os.Stat(path)
	if err != nil {
		return fileStamp{}
	}
	return fileStamp{info.ModTime(), info.Size()}
}

// readServers returns the servers, the search list and "ndots" of a resolv.conf. Without a server
// the local machine is asked, as resolv.conf(5) has it.
func readServers(path string) (servers, search []string, minDots int) {
	config, err := dns.ClientConfigFromFile(path)
	if err != nil || len(config.Servers) == 0 {
		return []string{"127.0.0.1:53"}, nil, 1
	}
	for _, server := range config.Servers[:min(len(config.Servers), maxServers)] {
		servers = append(servers, net.JoinHostPort(server, config.Port))
	}
	for _, suffix := range config.Search[:min(len(config.Search), maxSearch)] {
		if suffix = hostname.Normalize(suffix); hostname.Valid(suffix) {
			search = append(search, suffix)
		}
	}
	return servers, search, config.Ndots
}

// readHosts parses a hosts file. A file that cannot be read has no names.
func readHosts(path string) map[string][]netip.Addr {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	names := make(map[string][]netip.Addr)
	lines := bufio.NewScanner(file)
	for read := 0; lines.Scan() && read < maxHostsBytes; read += len(lines.Bytes()) {
		text, _, _ := strings.Cut(lines.Text(), "#")
		fields := strings.Fields(text)
		if len(fields) < 2 {
			continue
		}
		addr, err := netip.ParseAddr(fields[0])
		if err != nil {
			continue
		}
		for _, name := range fields[1:] {
			name = hostname.Normalize(name)
			if len(names[name]) < MaxAddrs {
				names[name] = append(names[name], addr)
			}
		}
	}
	return names
}
