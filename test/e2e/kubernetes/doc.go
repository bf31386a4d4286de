// Package kubernetes runs the program with the settings that the Helm chart renders. Each pod is a
// process on loopback, and each volume a directory. The tests of updates use Kubernetes' own API
// server and controllers instead, and act as the kubelet. test/deploy checks the objects themselves.
package kubernetes
