package harness

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// post sends a body as a delivery's attempt.
func post(t *testing.T, url, id, attempt, body string) (status int) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Harepost-Delivery", id)
	req.Header.Set("X-Harepost-Attempt", attempt)
	resp, err := prober.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode
}

func TestLedgerRecordsSendsAndArrivals(t *testing.T) {
	l := NewLedger()
	r, err := NewReceiver("127.0.0.1", l.Handler(1, http.StatusServiceUnavailable)) // every first attempt fails
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	begin := func() int {
		number, ok := l.Begin()
		if !ok {
			t.Fatal("the ledger is full")
		}
		return number
	}
	delivered, lost, refused, unknown, unsent := begin(), begin(), begin(), begin(), begin()
	l.Acknowledge(delivered, "a", l.Now())
	l.Acknowledge(lost, "b", l.Now())
	l.End(refused, Refused)
	l.End(unknown, Unknown)
	l.End(unsent, NotSent)
	if missing, _ := l.Missing(l.Now()); missing != 2 {
		t.Errorf("%d sends are missing, want 2", missing)
	}
	if status := post(t, r.URL(), "a", "1", Body(delivered)); status != http.StatusServiceUnavailable {
		t.Errorf("the first attempt got %d", status)
	}
	for range 2 {
		if status := post(t, r.URL(), "a", "2", Body(delivered)); status != http.StatusOK {
			t.Errorf("the second attempt got %d", status)
		}
	}
	post(t, r.URL(), "c", "1", Body(refused))
	post(t, r.URL(), "d", "1", Body(unknown))
	if err := r.Settle(t.Context()); err != nil {
		t.Error(err)
	}
	var arrivals []int
	l.Each(func(_ int, s *SentRecord) { arrivals = append(arrivals, len(s.Arrivals)) })
	if want := []int{3, 0, 1, 1, 0}; !slices.Equal(arrivals, want) {
		t.Errorf("arrivals of each send %v, want %v", arrivals, want)
	}
	if missing, example := l.Missing(l.Now()); missing != 1 || example != lost {
		t.Errorf("%d sends are missing, such as %d; want send %d alone", missing, example, lost)
	}
	if n, examples := l.Problems(); n != 0 {
		t.Errorf("problems: %q", examples)
	}
}

func TestLedgerHandlerFailsNoneWithoutFailEvery(t *testing.T) {
	l := NewLedger()
	r, err := NewReceiver("127.0.0.1", l.Handler(0, http.StatusServiceUnavailable))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	number, _ := l.Begin()
	if status := post(t, r.URL(), "a", "1", Body(number)); status != http.StatusOK {
		t.Errorf("the first attempt got %d", status)
	}
}

func TestLedgerFindsContradictions(t *testing.T) {
	for name, contradict := range map[string]func(l *Ledger, number int){
		"two ids acknowledged": func(l *Ledger, number int) {
			l.Acknowledge(number, "a", 0)
			l.Acknowledge(number, "b", 0)
		},
		"two ids arrived": func(l *Ledger, number int) {
			l.Arrive(Delivery{Number: number, ID: "a", Attempt: 1})
			l.Arrive(Delivery{Number: number, ID: "b", Attempt: 1})
		},
		"acknowledged, then arrived under another id": func(l *Ledger, number int) {
			l.Acknowledge(number, "a", 0)
			l.Arrive(Delivery{Number: number, ID: "b", Attempt: 1})
		},
		"arrived, then acknowledged under another id": func(l *Ledger, number int) {
			l.Arrive(Delivery{Number: number, ID: "b", Attempt: 1})
			l.Acknowledge(number, "a", 0)
		},
		"never sent": func(l *Ledger, number int) { l.Arrive(Delivery{Number: number + 1, ID: "b", Attempt: 1}) },
		"damaged":    func(l *Ledger, number int) { l.Arrive(Delivery{Number: -1, ID: "b", Attempt: 1}) },
	} {
		l := NewLedger()
		number, _ := l.Begin()
		contradict(l, number)
		if n, _ := l.Problems(); n != 1 {
			t.Errorf("%s: %d problems, want 1", name, n)
		}
	}
}

func TestLedgerAnswersRepeatedArrivalsInOrder(t *testing.T) {
	l := NewLedger()
	number, _ := l.Begin()
	d := Delivery{Number: number, ID: "a", Attempt: 1}
	l.Arrive(d)
	l.Arrive(d)
	for answers := range 3 {
		if got := l.Delivered(number); got != (answers == 2) {
			t.Errorf("after %d responses, of which the second is a success, Delivered returns %v", answers, got)
		}
		l.Each(func(_ int, s *SentRecord) {
			for i, a := range s.Arrivals {
				if (a.Answered != 0) != (i < answers) {
					t.Errorf("after %d responses, arrival %d got its response at %s", answers, i, a.Answered)
				}
			}
		})
		l.Answer(d, answers == 1)
	}
	for _, unknown := range []int{-1, number + 1} {
		if l.Delivered(unknown) {
			t.Errorf("send %d was never made and is delivered", unknown)
		}
	}
}

func TestBodyNumber(t *testing.T) {
	for _, body := range []string{Body(0), Body(7), Body(123_456), SizedBody(8, 256<<10)} {
		number, ok := BodyNumber([]byte(body))
		if !ok || !strings.HasPrefix(body, strings.Fields(body)[0]) {
			t.Errorf("the number of %.40q is %d, %v", body, number, ok)
		}
		damaged := []byte(body)
		damaged[len(damaged)-1] ^= 1
		if _, ok := BodyNumber(damaged); ok {
			t.Errorf("a damaged body was read: %.40q", damaged)
		}
	}
	for _, body := range []string{"", "7", "7 0", "x 3 abc", "-1 0 ", "7 99999999999 x"} {
		if number, ok := BodyNumber([]byte(body)); ok {
			t.Errorf("%q has the number %d", body, number)
		}
	}
}

func TestSequenceSetCounts(t *testing.T) {
	set, other := NewSequenceSet(), NewSequenceSet()
	for _, n := range []uint32{0, 63, 64, 200, MaxSequence - 1} {
		if !set.Add(n) || set.Add(n) {
			t.Errorf("%d: Add does not tell a new number from an old one", n)
		}
	}
	other.Add(64)
	encoded, err := set.Export().MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	var s Sequences
	if err := s.UnmarshalText(encoded); err != nil {
		t.Fatal(err)
	}
	if got := s.CountMissing(other.Export()); got != 4 {
		t.Errorf("%d numbers are missing, want 4", got)
	}
	if got := s.CountFrom(64); got != 3 {
		t.Errorf("%d numbers from 64, want 3", got)
	}
	for _, text := range []string{"0", "000000000000000g"} {
		if err := s.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was decoded", text)
		}
	}
}
