// Package harnesstest adapts package harness to testing.TB. It builds the program once and stops
// servers when their test ends.
//
// It also handles missing tools, privileges and kernel features. [Need], [NeedMounts] and [Missing]
// skip the test with a reason; [LeaveOut] reports a skipped part of a test. With
// HAREPOST_TEST_STRICT=true they fail the test instead, so that .ci/run cannot pass without running it.
package harnesstest
