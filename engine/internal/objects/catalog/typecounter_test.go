package catalog

import (
	"strconv"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/coretest"
)

func TestTypeCounterReportsManyTypesForTheRestOfTheDay(t *testing.T) {
	var c TypeCounter
	for i := range 1000 {
		if c.Add(strconv.Itoa(i%120), coretest.Start) {
			t.Fatal("120 types count as many")
		}
	}
	for i := range 200 {
		c.Add(strconv.Itoa(i), coretest.Start)
	}
	equal(t, c.Add("0", coretest.Start.Add(time.Hour)), true)
	equal(t, c.Add("0", coretest.Start.Add(24*time.Hour)), false)
}
