//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/harepost/harepost/bench/harness"
)

// Isolate gives an unstarted command its own network, mount and PID namespaces. When its process
// exits for any reason, the kernel kills its children and removes its mounts and network devices.
func Isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET,
		Pdeathsig:    syscall.SIGKILL,
	}
}

// CheckIsolation returns an error if this process cannot run a command that [Isolate] has prepared.
func CheckIsolation() error {
	if os.Geteuid() != 0 {
		return errors.New("only root can isolate nodes")
	}
	addToolsToPath()
	for _, tool := range isolationTools {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	attempt := exec.Command("mount", "-t", "tmpfs", "none", "/mnt")
	Isolate(attempt)
	return runCommand(attempt)
}

// isolationTools are the commands that an isolated Run needs.
var isolationTools = []string{"ip", "mkfs.ext4", "e2fsck", "mount", "umount"}

// addToolsToPath adds the directories of administration commands to the search path.
func addToolsToPath() {
	path := os.Getenv("PATH")
	for _, dir := range []string{"/usr/sbin", "/sbin"} {
		if !strings.Contains(path, dir) {
			path += ":" + dir
		}
	}
	os.Setenv("PATH", path)
}

// A network connects the nodes with each other, and with senders and receiver.
type network interface {
	host() string         // the address of senders and receiver
	nodeAt(ip string) int // the node with an address; noNode if there is none

	// reserve returns a free address, HOST:PORT, of a node.
	reserve(node int) (string, error)

	// launcher returns the function that starts a node's process, or nil for the default.
	launcher(node int) func(*exec.Cmd) error

	// disconnect cuts all of a node's links; reconnect restores them.
	disconnect(node int) error
	reconnect(node int) error

	// block drops all packets from one node to another until unblock.
	block(from, to int) error
	unblock(from, to int) error

	close()
}

// noNode is the index of an unknown node.
const noNode = -1

// A sharedNetwork is this machine's loopback, which cannot be cut.
type sharedNetwork struct{}

var errNoNetwork = errors.New("torture: the nodes have no network of their own")

func (sharedNetwork) host() string                       { return "127.0.0.1" }
func (sharedNetwork) nodeAt(string) int                  { return noNode }
func (sharedNetwork) reserve(int) (string, error)        { return harness.FreeAddress("127.0.0.1") }
func (sharedNetwork) launcher(int) func(*exec.Cmd) error { return nil }
func (sharedNetwork) disconnect(int) error               { return errNoNetwork }
func (sharedNetwork) reconnect(int) error                { return errNoNetwork }
func (sharedNetwork) block(_, _ int) error               { return errNoNetwork }
func (sharedNetwork) unblock(_, _ int) error             { return errNoNetwork }
func (sharedNetwork) close()                             {}

// A bridgedNetwork has a network namespace for each node. A pair of virtual devices
// connects it to a bridge in this process's namespace: eth0 is the node's end, and the
// other end is named by bridgePort.
type bridgedNetwork struct {
	namespaces []*os.File // by node; they exist while these are open
}

func bridgePort(node int) string { return fmt.Sprintf("port%d", node+1) }

func newBridgedNetwork(nodes int) (_ *bridgedNetwork, err error) {
	n := new(bridgedNetwork)
	defer func() {
		if err != nil {
			n.close()
		}
	}()
	for _, args := range [][]string{
		{"link", "set", "lo", "up"},
		// Without a spanning tree a reconnected port forwards immediately.
		{"link", "add", "bridge0", "type", "bridge", "stp_state", "0", "forward_delay", "0"},
		{"address", "add", n.host() + "/24", "dev", "bridge0"},
		{"link", "set", "bridge0", "up"},
	} {
		if err := ip(nil, args...); err != nil {
			return nil, err
		}
	}
	for node := range nodes {
		if err := n.add(node); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// add creates a node's namespace and connects it to the bridge.
func (n *bridgedNetwork) add(node int) error {
	var ns *os.File
	err := onOwnThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("torture: create a network namespace: %w", err)
		}
		ns, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	if err != nil {
		return err
	}
	n.namespaces = append(n.namespaces, ns)
	err = ip(ns, "link", "add", bridgePort(node), "type", "veth", "peer", "name", "eth0", "netns", "/proc/self/fd/3")
	if err == nil {
		err = ip(nil, "link", "set", bridgePort(node), "master", "bridge0", "up")
	}
	if err != nil {
		return err
	}
	for _, args := range [][]string{
		{"link", "set", "lo", "up"},
		{"address", "add", n.nodeHost(node) + "/24", "dev", "eth0"},
		{"link", "set", "eth0", "up"},
	} {
		if err := n.in(node, func() error { return ip(nil, args...) }); err != nil {
			return err
		}
	}
	return nil
}

// ip runs ip(8), passing file as descriptor 3 if it is not nil.
func ip(file *os.File, args ...string) error {
	cmd := exec.Command("ip", args...)
	if file != nil {
		cmd.ExtraFiles = []*os.File{file}
	}
	return runCommand(cmd)
}

// runCommand runs a command. Its error quotes the output.
func runCommand(cmd *exec.Cmd) error {
	text, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("torture: %s: %w: %s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(string(text)))
	}
	return nil
}

// onOwnThread calls f on a thread that ends afterwards, so that f may change the
// thread's namespaces. A process that f starts must not have a parent-death signal,
// which the kernel sends when the thread ends.
func onOwnThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: this ends the thread with the goroutine
		done <- f()
	}()
	return <-done
}

// in calls f in a node's network, which processes that f starts inherit.
func (n *bridgedNetwork) in(node int, f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(n.namespaces[node].Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("torture: enter a node's network: %w", err)
		}
		return f()
	})
}

func (n *bridgedNetwork) host() string             { return "10.77.0.1" }
func (n *bridgedNetwork) nodeHost(node int) string { return fmt.Sprintf("10.77.0.%d", 11+node) }

func (n *bridgedNetwork) nodeAt(ip string) int {
	for node := range n.namespaces {
		if n.nodeHost(node) == ip {
			return node
		}
	}
	return noNode
}

func (n *bridgedNetwork) reserve(node int) (address string, err error) {
	err = n.in(node, func() (err error) {
		address, err = harness.FreeAddress(n.nodeHost(node))
		return err
	})
	return address, err
}

func (n *bridgedNetwork) launcher(node int) func(*exec.Cmd) error {
	return func(cmd *exec.Cmd) error { return n.in(node, cmd.Start) }
}

// disconnect takes down the bridge's end of the link. The node keeps its address and routes, and
// its packets are dropped silently, as when a switch fails.
func (n *bridgedNetwork) disconnect(node int) error {
	return ip(nil, "link", "set", bridgePort(node), "down")
}

func (n *bridgedNetwork) reconnect(node int) error {
	return ip(nil, "link", "set", bridgePort(node), "up")
}

// block makes the sender use a hardware address that no device has. A blackhole route
// would return errors to it.
func (n *bridgedNetwork) block(from, to int) error {
	return n.in(from, func() error {
		return ip(nil, "neighbour", "replace", n.nodeHost(to), "lladdr", "02:00:00:00:00:fe", "nud", "permanent", "dev", "eth0")
	})
}

func (n *bridgedNetwork) unblock(from, to int) error {
	return n.in(from, func() error { return ip(nil, "neighbour", "delete", n.nodeHost(to), "dev", "eth0") })
}

// close releases the namespaces. Each is removed when its node's process has ended.
func (n *bridgedNetwork) close() {
	for _, ns := range n.namespaces {
		ns.Close()
	}
	n.namespaces = nil
}

// mountProc mounts the /proc of this process namespace, which /proc/self needs.
func mountProc(ctx context.Context) error {
	return runCommand(exec.CommandContext(ctx, "mount", "-t", "proc", "proc", "/proc"))
}
