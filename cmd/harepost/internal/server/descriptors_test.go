package server

import (
	"io"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/internal/descriptors"
)

// The benchmark's forwarder takes its bounds from the default demand.
func TestDefaultFlagsMakeTheDefaultDemandForDescriptors(t *testing.T) {
	c := Config{Cmd: *mustParseServe(t, "--data-dir", "x")}
	if got := c.descriptorDemand(); got != descriptors.Default {
		t.Errorf("the flags ask for %+v, want %+v", got, descriptors.Default)
	}
	if c.NodeID = "n1"; !c.descriptorDemand().Clustered {
		t.Error("a node asks for no descriptors for its cluster")
	}
}

// fitted returns the configuration on a machine that is large enough for 32,768 attempts.
func fitted(t *testing.T, files int, flags ...string) (_ *Config, logged string) {
	c := &Config{Cmd: *mustParseServe(t, append([]string{"--data-dir", "x"}, flags...)...)}
	var log strings.Builder
	c.fitDescriptors(files, 32768, slog.New(slog.NewTextHandler(&log, nil)))
	return c, log.String()
}

func TestOnlyAnUnsetMaxInFlightFollowsTheMachine(t *testing.T) {
	check := func(want, files int, flags ...string) {
		t.Helper()
		if c, logged := fitted(t, files, flags...); c.MaxInFlight != want || c.MaxConnections != 4096 || logged != "" {
			t.Errorf("%d attempts and %d connections, and the log has %q", c.MaxInFlight, c.MaxConnections, logged)
		}
	}
	check(32768, 65536)
	check(8754, 20_000)
	check(4096, 65536, "--max-in-flight=4096")
	check(200, 65536, "--max-in-flight=200")
}

func TestFollowingTheAdviceDoublesTheAttempts(t *testing.T) {
	check := func(want string, wantsFiles bool, files int, flags ...string) {
		t.Helper()
		c, _ := fitted(t, files, flags...)
		advice, lacksFiles := c.adviseInFlight(2 * c.MaxInFlight)
		if !regexp.MustCompile(want).MatchString(advice) || lacksFiles != wantsFiles {
			t.Errorf("%q, lacks files: %t", advice, lacksFiles)
		}
		if m := regexp.MustCompile(`to (\d+),`).FindStringSubmatch(advice); m != nil {
			files, _ = strconv.Atoi(m[1])
		}
		if _, flag, ok := strings.Cut(advice, " with "); ok {
			flags = strings.Fields(flag)
		}
		if after, _ := fitted(t, files, flags...); after.MaxInFlight < 2*c.MaxInFlight {
			t.Errorf("%q leads from %d attempts to %d", advice, c.MaxInFlight, after.MaxInFlight)
		}
	}
	check(`^start the server with --max-in-flight 400$`, false, 20_000, "--max-in-flight=200")
	check(`open files.* --max-in-flight 65536$`, false, 65536)
	check(`open files.* restart the server$`, true, 20_000)
	check(`open files.* restart the server$`, true, 12_000)
	check(`open files.* restart the server$`, true, 8000)
	check(`open files.* restart the server$`, true, 1024)
	check(`open files.* --max-in-flight \d+$`, true, 20_000, "--max-in-flight=15000")
}

func TestDestinationConcurrencyMayUseTheMachinesDefaultForMaxInFlight(t *testing.T) {
	for value, want := range map[string]int{"6000": 6000, "40000": 32768} {
		if _, err := mustParseServe(t, "--data-dir", "x", "--dev", "--destination-concurrency", value).Load(io.Discard); err != nil {
			t.Error(err)
		}
		c, logged := fitted(t, 65536, "--destination-concurrency", value)
		if c.LaneConcurrency != want || strings.Contains(logged, "--destination-concurrency") != (want != 6000) {
			t.Errorf("%s has become %d, and the log has %q", value, c.LaneConcurrency, logged)
		}
	}
}
