// Package envvar cleans up the values of environment variables that come from environment files and
// deployment manifests.
//
// A shell removes quotes and comments, and expands references to other variables. Docker's --env-file
// does none of these things, and systemd and Kubernetes do only some, so a value can arrive with shell
// syntax still in it. A [Rule] returns the value that the author intended, or an error. Each flag
// applies a Rule to its own variable. [Tidy] applies rules to the variables that have no flag, which
// libraries read.
//
// No error or warning repeats the value, which may be a secret.
package envvar
