//go:build !race && linux && !portable

package tcp

const ordinary = false
