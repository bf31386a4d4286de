// Command signs checks the project rules that vet and staticcheck do not cover:
//
//   - Every package has a doc comment directly above its package clause.
//   - No comment marks unfinished work.
//   - No comment uses "whoever", "nobody", "somebody", "who leads" or "what waits", except in
//     double quotes.
//   - Outside tests, an if or a switch begins with a statement only to assign what it tests.
//   - No test sleeps, unless its file uses the fake clock of testing/synctest. A sleep is a call of
//     time.Sleep, or a wait for only a new timer, such as <-time.After(d). A timeout in a select
//     with other cases is allowed.
//   - No test calls rapid.Check or testing/quick, or draws from the global source of math/rand.
//     Seeds come from test/randtest. Benchmarks are exempt, and so is a line that ends in a
//     comment with "unseeded:" and a reason.
//   - Only tests below the folder test run the program, through harnesstest.Program or Released.
//   - Only internal/timezone calls time.LoadLocation.
//   - Imports between top-level folders run one way, and only tests import the folder test.
//   - The folders of engine/internal are layers, which import only lower ones.
//
// Usage: signs DIR. It reads every Go file below DIR, except in testdata, vendor, hidden
// directories and other modules. It prints findings as FILE:LINE: TEXT and exits with status 1 if
// there are any.
package main
