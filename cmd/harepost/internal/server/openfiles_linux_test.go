package server

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestMetricsPageHasTheOpenFiles(t *testing.T) {
	if page := metricsPage(t); !strings.Contains(page, "\nprocess_open_fds ") || !strings.Contains(page, "\nprocess_max_fds ") {
		t.Errorf("the page lacks process_open_fds or process_max_fds:\n%s", page)
	}
}

// The test is not parallel, so that no other test opens or closes files meanwhile.
func TestOpenFilesAreCountedWithoutAListingForEachScrape(t *testing.T) {
	const opened = 200
	count := func(text string) (open int) {
		var limit int
		if _, err := fmt.Sscanf(text, "process_max_fds %d\nprocess_open_fds %d\n", &limit, &open); err != nil || limit < open {
			t.Fatalf("%q: %v", text, err)
		}
		return open
	}
	var f openFiles
	now := time.Now()
	before := count(f.list(now))
	for range opened {
		file, err := os.Open(os.DevNull)
		must.NoError(t, err)
		t.Cleanup(func() { must.NoError(t, file.Close()) })
	}
	must.Equal(t, "the count of the next scrape on an old kernel", count(f.list(now.Add(15*time.Second))), before)
	var scrape strings.Builder
	f.writeMetrics(&scrape, now.Add(listingInterval))
	for _, text := range []string{scrape.String(), f.list(now.Add(listingInterval))} {
		if more := count(text) - before; more < opened/2 || more > 2*opened {
			t.Errorf("%d more files are counted after %d were opened", more, opened)
		}
	}
}
