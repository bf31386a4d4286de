package command

import (
	"bytes"
	"reflect"
	"testing"
)

func TestCommandWithAttachedRecordsKeepsItsKindAndPayload(t *testing.T) {
	attached := []Records{{Account: 7}, {Account: ServerAccount}}
	attached[0].Put([]byte("key"), []byte("value"))
	attached[1].DeleteRange([]byte("a"), []byte("b"))
	for _, inner := range [][]byte{AppendDeleteAccount(nil, 7, 1), AppendRevokeKey(nil, 7, 1)} {
		cmd := AppendAttached(nil, inner, attached)
		kind, r, err := Parse(cmd)
		if err != nil || kind != Kind(inner[1]) || !bytes.Equal(r.Rest(), inner[2:]) || Alone(cmd) != Alone(inner) {
			t.Errorf("kind %d is parsed as %d with %x, alone %v: %v", inner[1], kind, r.Rest(), Alone(cmd), err)
		}
		if got, err := ReadAttached(cmd); err != nil || !reflect.DeepEqual(got, attached) {
			t.Errorf("attached: %v, %v", got, err)
		}
		if _, err := ReadAttached(cmd[:len(cmd)-1]); err == nil {
			t.Error("truncated records are accepted")
		}
		if _, _, err := Parse(AppendAttached(nil, cmd, nil)); err == nil {
			t.Error("a nested command is accepted, whose records would be lost")
		}
	}
}

func FuzzAttached(f *testing.F) {
	f.Add(AppendAttached(nil, AppendRevokeKey(nil, 7, 1), []Records{{7, []RecordChange{{PutRecord, []byte("k"), []byte("v")}}}}))
	f.Fuzz(func(t *testing.T, cmd []byte) {
		attached, err := ReadAttached(cmd)
		if err == nil && hasKind(cmd, kindAttached) && !bytes.Equal(AppendAttached(nil, bare(cmd), attached), cmd) {
			t.Errorf("%x is accepted, but is not what the encoder writes", cmd)
		}
	})
}

// Each scheduled send and each row of an outbox has records.
func TestRecordsAllocateOnlyTheirDecodedList(t *testing.T) {
	c := Records{Account: 5}
	c.Put([]byte("key"), []byte("value"))
	buf := make([]byte, 0, 64)
	allocs := testing.AllocsPerRun(10, func() {
		_, r, _ := Parse(AppendRecords(buf, &c))
		if _, err := ReadRecords(&r); err != nil {
			t.Fatal(err)
		}
	})
	if allocs > 1 {
		t.Errorf("%v allocations, want 1", allocs)
	}
}
