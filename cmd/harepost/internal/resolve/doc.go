// Package resolve lets a command take a name wherever it takes an id.
//
// An argument or flag declares its kind of object with a tag, such as names:"application". The
// [Resolver] replaces the name in the command's field with the id, so the command uses the field as if
// the user had given the id. A name must match exactly one object, and match it exactly. Otherwise the
// result is an [Error] that lists the matching objects or the most similar names.
//
// If the API might accept a value unchanged, the Resolver makes no request for it before the command
// runs. For example, an application's name may look like a uid, which the API accepts in place of an
// id. [Resolver.Transport] looks such a name up only after a request has got a 404. If the command
// still fails, [Resolver.All] reports which value names no object.
//
// A Resolver is not safe for concurrent use.
package resolve
