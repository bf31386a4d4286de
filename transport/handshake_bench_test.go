//go:build unix

package transport

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
)

// The receivers of these benchmarks run in a second process, so that the CPU time and the
// goroutines of the first are the client's.
const receiverVariable = "HAREPOST_TRANSPORT_RECEIVER"

type remoteReceivers struct {
	root                 *x509.Certificate
	roots                *x509.CertPool
	kept, resuming, full netip.AddrPort // the last two close after a response
}

func startRemoteReceivers(b *testing.B) *remoteReceivers {
	cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkNewConnection$")
	cmd.Env = append(os.Environ(), receiverVariable+"=1")
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { in.Close(); cmd.Wait() })
	var root []byte
	var kept, resuming, full string
	if _, err := fmt.Fscanf(bufio.NewReader(out), "%x %s %s %s\n", &root, &kept, &resuming, &full); err != nil {
		b.Fatal(err)
	}
	cert, err := x509.ParseCertificate(root)
	if err != nil {
		b.Fatal(err)
	}
	r := &remoteReceivers{cert, x509.NewCertPool(), netip.MustParseAddrPort(kept), netip.MustParseAddrPort(resuming), netip.MustParseAddrPort(full)}
	r.roots.AddCert(cert)
	return r
}

// serveRemoteReceivers is the second process. Its chain is shaped like one from Let's Encrypt.
func serveRemoteReceivers(b *testing.B) {
	rootKey, _ := rsa.GenerateKey(rand.Reader, 4096)
	issuerKey, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	authorityNamed := func(name string) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	}
	root := sign(b, authorityNamed("Root"), authorityNamed("Root"), &rootKey.PublicKey, rootKey)
	issuer := &authority{t: b, key: issuerKey, cert: sign(b, authorityNamed("Issuer"), root, &issuerKey.PublicKey, rootKey)}
	cert := issuer.issue(func(c *x509.Certificate) {
		c.ExtraExtensions = []pkix.Extension{{Id: []int{1, 3, 6, 1, 4, 1, 11129, 2, 4, 2}, Value: make([]byte, 500)}}
	}, "127.0.0.1")
	cert.Certificate = append(cert.Certificate, issuer.cert.Raw)
	serve := func(tickets bool, headers ...string) netip.AddrPort {
		config := &tls.Config{Certificates: []tls.Certificate{cert}, SessionTicketsDisabled: !tickets}
		return receiver(b, issuer.secure(config, func(c *tls.Conn) { responding(always(reply(200, "", headers...)))(c) }))
	}
	fmt.Println(hex.EncodeToString(root.Raw), serve(true), serve(true, "Connection: close"), serve(false, "Connection: close"))
	io.Copy(io.Discard, os.Stdin)
	os.Exit(0)
}

func (r *remoteReceivers) use(o *Options) { o.RootCAs = r.roots }

func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkNewConnection reports the client's CPU time for an attempt on each kind of connection.
func BenchmarkNewConnection(b *testing.B) {
	if os.Getenv(receiverVariable) != "" {
		serveRemoteReceivers(b)
	}
	r := startRemoteReceivers(b)
	for _, bc := range []struct {
		name   string
		addr   netip.AddrPort
		forget bool
	}{{"kept", r.kept, false}, {"resumed", r.resuming, false}, {"full", r.full, false}, {"first", r.full, true}} {
		b.Run(bc.name, func(b *testing.B) {
			tr, req := open(b, r.use), overTLS(to(bc.addr, "POST", "/", "{}"))
			var res Result
			b.ReportAllocs()
			before := cpuTime()
			for b.Loop() {
				if bc.forget {
					tr.SetRootCAs(r.roots)
				}
				if tr.Do(req, &res); res.Outcome != Delivered {
					b.Fatal(res.Error())
				}
			}
			b.ReportMetric(float64((cpuTime()-before).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}

// BenchmarkBesideHandshakes reports the latency of other work while 1,000 attempts make handshakes
// without pause: a request that this process serves, and an attempt on a kept connection.
func BenchmarkBesideHandshakes(b *testing.B) {
	r, calm := startRemoteReceivers(b), startRemoteReceivers(b)
	r.roots.AddCert(calm.root)
	for _, attempts := range []int{0, 1000} {
		b.Run(fmt.Sprint(attempts), func(b *testing.B) {
			tr := open(b, r.use)
			probes := map[string]*Request{"served": to(fastReceiver(b), "POST", "/", "{}"), "kept": overTLS(to(calm.kept, "POST", "/", "{}"))}
			var running sync.WaitGroup
			var stop atomic.Bool
			var handshakes atomic.Int64
			var mu sync.Mutex
			for name, req := range probes {
				do(tr, req)
				running.Go(func() {
					var took []time.Duration
					// A probe is due every 5 ms, and its latency counts from then.
					for due := time.Now(); !stop.Load() || len(took) == 0; due = due.Add(5 * time.Millisecond) {
						harnesstest.InjectDelay(time.Until(due))
						do(tr, req)
						for took = append(took, time.Since(due)); time.Since(due) > 10*time.Millisecond; took = append(took, time.Since(due)) {
							due = due.Add(5 * time.Millisecond)
						}
					}
					slices.Sort(took)
					mu.Lock()
					defer mu.Unlock()
					b.ReportMetric(took[len(took)*99/100].Seconds()*1000, name+"-p99-ms")
				})
			}
			for owner := range attempts {
				running.Go(func() {
					req := overTLS(to(r.full, "POST", "/", "{}"))
					for req.Owner = uint64(owner); !stop.Load(); {
						if do(tr, req).Outcome == Delivered {
							handshakes.Add(1)
						}
					}
				})
			}
			began := time.Now()
			for b.Loop() {
				harnesstest.InjectDelay(time.Millisecond)
			}
			stop.Store(true)
			running.Wait()
			b.ReportMetric(float64(handshakes.Load())/time.Since(began).Seconds(), "handshakes/s")
		})
	}
}
