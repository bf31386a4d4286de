// Package resolve lets a command take a name wherever it takes an id.
//
// An argument or flag declares its kind of object with a tag, such as names:"application". The
// [Resolver] replaces a name by the id in the command's own field, so the command only passes the
// value on. Only a single exact match counts; anything else is an [Error] with the candidates or the
// nearest names.
//
// A value that the API may take as it is costs no request beforehand. So an application's name that
// looks like a uid is looked up only after a 404, by [Resolver.Transport], and a miss is explained
// after the command has failed, by [Resolver.All].
//
// A Resolver is not safe for concurrent use.
package resolve
