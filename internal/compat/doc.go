// Package compat compares this work tree with the last release, whose users rely
// on more than Go names: commands and flags, exit statuses, the config file, routes
// and fields, JSON output, and metrics.
//
// testdata has one list of the release's items for each of these. A test collects the same [Items]
// from the code and calls [Keep], which fails if a listed item is missing. Additions pass.
// Comparing Go names needs the release's source, so only `make compat` does it; the other checks
// are ordinary tests.
//
// A break that corrects a wrong result is accepted by a line in
// testdata/exceptions.txt, which has its reason.
//
// After a release, run HAREPOST_COMPAT=write make compat on its commit, which writes
// the lists again, and name the commit in tools/released.sh. Exceptions that the new
// lists make needless are reported, to be deleted.
//
// Only tests use this package.
package compat
