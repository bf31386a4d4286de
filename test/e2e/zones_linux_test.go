package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/timezone"
	"github.com/harepost/harepost/test/must"
)

// zoneinfo returns the variable for a folder of a release in which Vancouver is always at -05.
func zoneinfo(t *testing.T, release string) string {
	dir := t.TempDir()
	zone, err := timezone.Current().File("Etc/GMT+5")
	must.NoError(t, err)
	must.NoError(t, os.Mkdir(filepath.Join(dir, "America"), 0o755))
	must.NoError(t, os.WriteFile(filepath.Join(dir, "America", "Vancouver"), zone, 0o644))
	must.NoError(t, os.WriteFile(filepath.Join(dir, "tzdata.zi"), []byte("# version "+release+"\n"), 0o644))
	return "ZONEINFO=" + dir
}

func TestAllPartsOfTheProgramHaveTheNewestZoneRules(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ machine, want, noon, offset, warning string }{
		{"2025b", timezone.Current().Version, "05:00", "-07:00", "its release 2025b is older"},
		{"9999a", "9999a", "07:00", "-05:00", "are missing or damaged"},
	} {
		variable, s := zoneinfo(t, c.machine), newServer(t, "--dev")
		s.Env = append(s.Env, variable)
		s.start()
		u := newUser(t, s.URL, s.devKey())
		u.env = append(u.env, variable, "TZ=America/Vancouver")

		version := u.run(exitOK, "version")
		_, health := s.request(http.MethodGet, "/healthz", "", "")
		_, metrics := s.request(http.MethodGet, "/metrics", "", "")
		s.waitLog("some of the machine's time zone rules cannot be used")
		for _, shown := range [][2]string{
			{version.Stdout, "), zone rules " + c.want + " ("}, {version.Stderr, c.warning},
			{u.output("version", "--json"), `"zone_rules": "` + c.want},
			{u.output("status"), "zone rules " + c.want},
			{health, `"zone_rules":"` + c.want}, {metrics, `harepost_zone_rules_info{version="` + c.want},
			{s.logs(), `"zone_rules":"` + c.want}, {s.logs(), c.warning},
		} {
			if !strings.Contains(shown[0], shown[1]) {
				t.Errorf("%s is missing in %s", shown[1], shown[0])
			}
		}
		must.Equal(t, "lines of the version", strings.Count(version.Stdout, "\n"), 1)

		// The command line reads --after in its local zone, and the server computes the time.
		for after, day := range map[string]string{"08:59": "15", "09:01": "16"} {
			u.prints("2027-01-"+day+" 09:00 "+c.offset, exitOK, "schedules", "preview", "0 9 * * *", "--timezone", "America/Vancouver", "--after", "2027-01-15T"+after)
		}
		u.run(exitOK, "schedules", "create", "0 0 29 2 *", startReceiver(t, nil).URL(), "--id", "s", "--timezone", "America/Vancouver")
		u.run(exitOK, "schedules", "run", "s")
		run := s.at(s.devKey()).call(t, "GET", "/v1/schedules/s", "").want(http.StatusOK)["last_run"].(map[string]any)
		if local := fmt.Sprint(run["planned_local"]); !strings.HasSuffix(local, c.offset) {
			t.Errorf("the run was planned for %s, want the offset %s", local, c.offset)
		}

		u.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
		u.run(exitOK, "endpoints", "create", "shop", startReceiver(t, nil).URL(), "--uid", "erp")
		u.run(exitOK, "endpoints", "transformation", "set", "shop", "erp", "--code", `function handler(w) {
			w.payload = {noon: new Date("2027-01-15T12:00Z").toLocaleTimeString("en-US", {timeZone: "America/Vancouver", hourCycle: "h23"})};
			return w;
		}`)
		u.prints(`"noon":"`+c.noon, exitOK, "endpoints", "transformation", "try", "shop", "erp", "--event-type", "paid", "-d", "{}")
	}
}

func TestSchedulesFollowTheZoneRulesOfTheLeader(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	newer, older := c.nodes[0], c.nodes[1]
	newer.Env = append(newer.Env, zoneinfo(t, "9999a"))
	c.start()
	c.createAccount()
	defer c.logsOnFailure()

	month := time.Now().UTC().AddDate(0, 6, 0).Month()
	older.at(c.key).call(t, "PUT", "/v1/schedules/s", fmt.Sprintf(`{"cron":"0 9 1 %d *","timezone":"America/Vancouver","send":%s}`,
		month, sendBody(startReceiver(t, nil).URL(), ""))).wantCreated()
	for leader, want := range map[*serverProcess]string{newer: "-01T14:00:00Z", older: "-01T16:00:00Z"} {
		until(t, "the next run is at "+want, func() (bool, string) {
			if c.leader() != leader {
				c.transfer(leader)
			}
			next := fmt.Sprint(older.at(c.key).call(t, "GET", "/v1/schedules/s", "").want(http.StatusOK)["next_run_at"])
			return strings.HasSuffix(next, want), next
		})
	}
	u := newUser(t, c.leader().URL, c.key)
	u.env = append(u.env, "HAREPOST_ADMIN_TOKEN="+worldAdminToken)
	u.soonPrints("Node "+older.ID+" has the time zone rules "+timezone.Current().Version+", and another node 9999a", "status")
	u.prints("ZONE RULES|9999a", exitOK, "cluster", "status")
}
