package transport

import (
	"fmt"
	"hash/maphash"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// namesInSeparateSlots returns a host name for each letter. Hosts that share a slot displace each other,
// and each process has another hostSeed.
func namesInSeparateSlots(letters string) map[byte]string {
	names, isTaken := map[byte]string{}, map[uint64]bool{}
	for i := 0; len(names) < len(letters); i++ {
		name := fmt.Sprintf("host%d.example", i)
		if slot := maphash.String(hostSeed, name) % respondedSlots; !isTaken[slot] {
			isTaken[slot] = true
			names[letters[len(names)]] = name
		}
	}
	return names
}

func TestOnlyHostsThatHaveJustWorkedShowALostWayOut(t *testing.T) {
	addresses := map[byte]string{'a': "192.0.2.1", 'b': "192.0.2.2", 'c': "192.0.2.3", 'd': "192.0.2.4", 'A': "192.0.2.1", 'p': "10.0.0.1"}
	faults := map[byte]*fault{'+': nil, '-': faultTimeoutConnect, '!': faultUnreachable, 'r': faultRefused}
	names := namesInSeparateSlots("abcdAp")
	for story, want := range map[string]bool{
		"a+ b+ c+ a- b! c-":                 true,
		"a+ b+ c+ a- p+ b- c- p+":           true,  // the private network works
		"a+ b+ c+ a- b- c- wait d- wait d-": true,  // it lasts
		"a+ b+ c+ a- b- c- wait wait":       false, // nothing has failed lately
		"a+ b+ c+ a- b- c- d+":              false, // it has ended
		"a+ b+ c+ a- d+ b- c-":              false,
		"a- b- c- d-":                       false, // dead customers
		"a+ b+ c+ wait wait a- b- c-":       false,
		"a+ a- wait b+ b- wait c+ c- a- b-": false, // they died one after the other
		"a+ b+ a- b- a- c-":                 false,
		"a+ b+ A+ a- b- A-":                 false, // two names of one machine
		"a+ b+ c+ ar br cr":                 false,
	} {
		w, now := new(wayOut), time.Now()
		for step := range strings.FieldsSeq(story) {
			if step == "wait" {
				now = now.Add(6 * time.Minute)
				continue
			}
			w.note(names[step[0]], faults[step[1]], &Result{Started: now, RemoteIP: netip.MustParseAddr(addresses[step[0]])})
		}
		if got := !w.cutOffSince(now).IsZero(); got != want {
			t.Errorf("%s: cut off is %t", story, got)
		}
	}
}
