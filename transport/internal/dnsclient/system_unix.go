//go:build unix

package dnsclient

// machineConfig returns the name resolution settings of this machine.
func machineConfig() *systemConfig { return newSystemConfig("/etc/resolv.conf", "/etc/hosts") }
