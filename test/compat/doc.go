// Package compat compares this work tree with every release. Users rely on more than Go names:
// commands and flags, exit statuses, the config file, routes and fields, the bodies of callbacks and
// events, JSON output, metrics, the outbox table, the chart's values, the URLs of inboxes, the kinds
// of conditions, and the pages and headings of the manual that released files link to.
//
// testdata/releases.txt names the releases. Each has a folder in testdata, with one list of its
// items for each of these interfaces. A test collects the same [Items] from the code and calls
// [Keep], which fails if a listed item is missing. Additions pass, except for Go names: a new
// one needs its reason in testdata/new-names.txt. Comparing Go names needs each release's source, so
// only `make compat` does it, with tools/gochanges; the other checks are ordinary tests.
//
// A folder also has files that users have copied, such as the SQL of the outbox table. A test gets
// them from [Released], and checks that they still work.
//
// A break that corrects a wrong result is accepted by a line in
// testdata/exceptions.txt, which has its reason.
//
// # Closing a release
//
//  1. Add its version and commit to testdata/releases.txt. The cluster's upgrade test then starts
//     from it. Delete the names in testdata/new-names.txt. A test that needs the release before it
//     gets that from harnesstest.Released, and then runs only in `make release-check`.
//  2. With the code of that commit, run HAREPOST_COMPAT=write make compat, which writes its files.
//     A file that exists is never written again.
//  3. Put data directories that it wrote into test/e2e/testdata, with a test that opens them.
//     `make compat` runs the tests named TestServerOpensDataOf...
//  4. Date its heading in CHANGELOG.md. Put the next version above it, and into docs/kubernetes.md,
//     cmd/harepost/internal/version and deploy/helm/harepost/Chart.yaml.
//
// Only tests use this package.
package compat
