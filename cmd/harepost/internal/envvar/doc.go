// Package envvar reads settings as environment files and manifests deliver them.
//
// A shell removes quotes and comments, and expands references. Docker's --env-file does none of that,
// and systemd and Kubernetes do a part. A [Rule] returns what the author of such a value meant, or an
// error. The flags apply it to their variables, and [Tidy] to those of libraries.
//
// No error or warning repeats the value, which may be a secret.
package envvar
