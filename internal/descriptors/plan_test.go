package descriptors

import "testing"

func TestPlanFitsLimitAndLowersOnlyIfNeeded(t *testing.T) {
	for _, clustered := range []bool{false, true} {
		d := Default
		d.Clustered = clustered
		for limit := 256; limit < 1<<21; limit += limit / 7 {
			p := d.Plan(limit)
			if p.Total() > limit || min(p.APIConns, p.SpareConns, p.Attempts, p.LongAttempts, p.IdleTargetConns, p.Lookups) < 1 || (p.ClusterConns > 0) != clustered {
				t.Errorf("%+v, limit %d: %+v uses %d", d, limit, p, p.Total())
			}
			if p.TargetConns <= p.Attempts+p.LongAttempts+p.RaceConns || limit >= 1024 && p.RaceConns == 0 || p.IdleTargetConns > p.TargetConns {
				t.Errorf("%+v, limit %d: %+v has too few sockets for targets", d, limit, p)
			}
			if limit > 20_000 && p.LongAttempts != d.Attempts {
				t.Errorf("%+v, limit %d: %d slots for slow jobs", d, limit, p.LongAttempts)
			}
			if limit > 12_000 && (p.APIConns != d.APIConns || p.Attempts != d.Attempts) {
				t.Errorf("%+v, limit %d: flags are lowered to %+v", d, limit, p)
			}
		}
	}
}

func TestIdleConnectionsBorrowFromAttempts(t *testing.T) {
	for _, tc := range []struct{ attempts, limit, want int }{
		{4096, 10_000, 3078},
		{4096, 20_000, 9477},
		{4096, 1 << 20, maxIdleTargetConns},
		{8, 20_000, 14_200}, // all that its attempts cannot use
	} {
		d := Demand{APIConns: Default.APIConns, Attempts: tc.attempts}
		if got := d.Plan(tc.limit).IdleTargetConns; got != tc.want {
			t.Errorf("%+v: %d idle connections", tc, got)
		}
	}
}

func TestDefaultAttemptsFollowTheMachine(t *testing.T) {
	for _, tc := range []struct{ cpus, memoryGiB, files, want int }{
		{1, 64, 65536, 4096},
		{4, 64, 65536, 8192},
		{16, 8, 65536, 32768},
		{16, 2, 65536, 8192},
		{16, 1, 65536, 4096},
		{16, 0, 65536, 4096}, // the memory is unknown
		{16, 64, 20_000, 8754},
		{16, 64, 12_000, 4802},
		{16, 64, 1024, 4096}, // which the plan lowers, with a warning
		{32, 64, 65536, 47802},
		{32, 64, 1 << 20, 65536},
	} {
		d := Default.RaisedTo(AttemptsFor(tc.cpus, int64(tc.memoryGiB)<<30), tc.files)
		before, p := Default.Plan(tc.files), d.Plan(tc.files)
		if d.Attempts != tc.want || p.Total() > tc.files {
			t.Errorf("%+v: %d attempts, and %d files in all", tc, d.Attempts, p.Total())
		}
		if p.APIConns < before.APIConns || p.LongAttempts < before.LongAttempts || p.IdleTargetConns < before.IdleTargetConns || p.Lookups < before.Lookups {
			t.Errorf("%+v: %+v has less than %+v", tc, p, before)
		}
	}
}
