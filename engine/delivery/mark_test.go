package delivery

import (
	"bytes"
	"reflect"
	"testing"
)

// A list skips the rows without the mark, so a field that is stored in another form would never be found.
func TestMarkOfAFilterIsInEveryRecordThatPassesIt(t *testing.T) {
	rec := Record{
		IdempotencyKey: "key", OrderingKey: "order ", Labels: []string{"label"},
		Message: MessagePart{ID: MakeID(1, 1), EventType: "type"}, Params: Params{Queue: "queue", ScheduleID: "schedule", CallbackOf: "source"},
	}
	encoded := AppendRecord(nil, &rec)
	d, err := View(Delivered, &Row{Record: encoded})
	if err != nil {
		t.Fatal(err)
	}
	passing := Filter{IdempotencyKey: "key", OrderingKey: "order", Label: "label", EventType: "type", Queue: "queue", ScheduleID: "schedule", CallbackOf: "source"}
	for field := range reflect.TypeFor[Filter]().Fields() {
		if field.Type.Kind() != reflect.String {
			continue
		}
		var f Filter
		value, want := reflect.ValueOf(&f).Elem().FieldByIndex(field.Index), reflect.ValueOf(passing).FieldByIndex(field.Index).String()
		value.SetString("anything")
		if isMark := f.Mark() != ""; isMark != (want != "") {
			t.Errorf("%s is a mark: %t", field.Name, isMark)
		}
		if value.SetString(want); !f.Match(&d) || !bytes.Contains(encoded, []byte(f.Mark())) {
			t.Errorf("%s: the record does not pass, or lacks %q", field.Name, f.Mark())
		}
	}
}
