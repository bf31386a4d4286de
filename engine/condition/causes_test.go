package condition

import (
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestConditionsOfOneReceiverNameTheirRoot(t *testing.T) {
	of := func(k *Kind, account uint64, receiver string) Condition {
		return Condition{Kind: k, Subject: Subject{ID: receiver, Account: account}, Receiver: receiver}
	}
	customers := of(EndpointFailing, 1, "a")
	customers.Subject.IsCustomer = true
	list := []Condition{
		of(DeadLetters, 1, "a"), of(ScheduleFailing, 1, "a"), of(DestinationFailing, 1, "a"),
		of(DestinationFailing, 1, "b"), of(DestinationFailing, 2, "a"), of(DeadLetters, 2, ""), of(JobStalled, 2, ""), customers,
	}
	linkCauses(list)
	var got []string
	for _, c := range list {
		got = append(got, c.Show(&Scope{}, "").CauseID)
	}
	root := list[2].ID()
	must.Equal(t, "the causes", got, []string{root, root, root, "", "", "", "", ""})
}
