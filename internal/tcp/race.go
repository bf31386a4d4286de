//go:build race && linux && !portable

package tcp

const raceDetector = true
