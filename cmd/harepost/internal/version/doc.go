// Package version identifies the running build and implements "harepost version".
package version
