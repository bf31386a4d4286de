package weburl

import "strings"

// DotsRule is the message for a name that ChangesPath. It continues the name of the field.
const DotsRule = "must not consist of dots alone, which would change the path of a request"

// ChangesPath reports whether a name cannot stand in a path. HTTP libraries and proxies resolve "."
// and "..", even if they are escaped, so the request would address another object. Some servers
// also drop longer runs of dots.
func ChangesPath(name string) bool { return name != "" && strings.TrimLeft(name, ".") == "" }
