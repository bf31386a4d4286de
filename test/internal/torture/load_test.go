//go:build linux

package torture

import "testing"

// A send that began after the last check would be acknowledged and then counted as lost.
func TestPausedLoadStartsNoSendThatWasDue(t *testing.T) {
	l, err := newLoad(newLedger(), new(cluster), "", 4)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.pause(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.start(func() { t.Error("a send began during the pause") })
	l.resume()
	sent := false
	l.start(func() { sent = true })
	l.close()
	if !sent {
		t.Error("no send began after the pause")
	}
}
