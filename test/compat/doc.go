// Package compat compares this work tree with every release. Users rely on more than Go names:
// commands and flags, exit statuses, the config file, routes and fields, the bodies of callbacks and
// events, JSON output, metrics, the outbox table, the chart's values, the URLs of inboxes, the kinds
// of conditions, the values that requests may have, and the pages and headings of the manual that
// released files link to.
//
// testdata/releases.txt names the releases. Each release has a folder in testdata, with one file for
// each of these interfaces that lists the interface's items, such as flags or fields. A test collects
// the same [Items] from the current code and calls [Keep], which fails if a listed item is missing.
// Additions pass, except for exported Go names: a new name must be listed with a reason in
// testdata/new-names.txt. Comparing Go names needs each release's source, so only `make compat` does
// it, with tools/gochanges; the other checks are ordinary tests.
//
// A folder also has files that users have copied, such as the SQL of the outbox table. A test gets
// them from [Released], and checks that they still work.
//
// Only the first release with a file has its whole text. Each later release has the lines that it
// removed and added, in a file that ends in ".changes". That file is empty if nothing changed.
//
// An incompatible change that corrects a wrong result can be allowed by a line in
// testdata/exceptions.txt, which states the reason.
//
// # Closing a release
//
//  1. Add the release's version and commit to testdata/releases.txt. The cluster's upgrade test then
//     upgrades from this release. Delete the names in testdata/new-names.txt. A test that needs the
//     previous release must get that program from harnesstest.Released, and then runs only in
//     `make release-check`.
//  2. With the code of that commit, run HAREPOST_COMPAT=write make compat, which writes the release's
//     files in testdata. An existing file is never overwritten.
//  3. Put data directories that the release wrote into test/e2e/testdata, with a test that opens them.
//     `make compat` runs the tests named TestServerOpensDataOf...
//  4. Add the date to the release's heading in CHANGELOG.md. Put the next version above that heading,
//     and into docs/kubernetes.md, cmd/harepost/internal/version and deploy/helm/harepost/Chart.yaml.
//
// Only tests use this package.
package compat
