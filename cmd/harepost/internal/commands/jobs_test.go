package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/must"
)

func TestProgressSaysThatAJobIsThrottled(t *testing.T) {
	j := client.Job{Matched: new(int64(2000)), Done: 1500, Resend: &client.JobResend{Throttled: true}}
	var out strings.Builder
	terminal.NewProgress(&out, "resend", time.Time{}).Show(jobCounts(j), time.Now())
	must.Equal(t, "the line", out.String(), "resend: 1,500 of 2,000 (75 %), throttled by the customer's budget\n")
}
