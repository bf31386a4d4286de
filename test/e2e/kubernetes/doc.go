// Package kubernetes runs the program with the settings that the Helm chart renders. Each pod is a
// process on loopback, and each volume a directory. tools/deploy checks the objects themselves.
package kubernetes
