package jsondec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/nearest"
)

// marks are the members that the serializers of .NET, Java and GraphQL add to an object. $ref is none, because
// it stands for an object's fields.
var marks = []string{"$type", "$id", "$schema", "__type", "__typename", "@type", "@class", "@id"}

// IsMark reports whether a member is a serializer's own.
func IsMark(name string) bool { return slices.Contains(marks, name) }

// CacheParameter is what jQuery adds to a query, to get past caches.
const CacheParameter = "_"

// AsksNothing reports whether an unknown member may stay in a request: it is null or a mark, or turns a dry run off.
func AsksNothing(name, value []byte) bool {
	return value[0] == 'n' || IsMark(string(name)) || IsDryRunName(name) && !IsDryRun(name, value)
}

// UnknownField returns the error of /v1 and /v2 for an unknown field. Its arguments are those of
// [AdviseOnUnknown].
func UnknownField(path string, known []string) *problem.Problem {
	if IsDryRunName([]byte(path)) {
		return ErrNoDryRun
	}
	return &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "unknown field " + problem.Quote([]byte(path)),
		Detail:  AdviseOnUnknown(path, known),
	}
}

// AdviseOnUnknown says what to write in place of an unknown field or parameter. path and the known
// names are paths from the top of the body, such as "delivery.max_attempts". The advice names the
// nearest known fields at any level, or else all at the level of path.
func AdviseOnUnknown(path string, known []string) (advice string) {
	parent, name := splitPath(path)
	var siblings []string
	for _, other := range known {
		if p, leaf := splitPath(other); p == parent && !slices.Contains(siblings, leaf) {
			siblings = append(siblings, leaf)
		}
	}
	switch near := nearestFields(parent, name, known); {
	case IsDryRunName([]byte(path)):
		return noDryRun
	case len(near) > 0:
		advice = strings.TrimPrefix(nearest.Question(near), "; ") + " Otherwise remove it"
	case len(siblings) > 0:
		advice = "remove it, or use one of " + strings.Join(siblings, ", ")
	default:
		advice = "remove it, because there are none here"
	}
	if slices.Contains(known, "metadata") {
		advice += "; metadata is for your own data"
	}
	return advice
}

// splitPath returns the path of a field's object, with its final dot, and the field's own name.
func splitPath(path string) (parent, name string) {
	at := strings.LastIndexByte(path, '.') + 1
	return path[:at], path[at:]
}

var withoutDelimiters = strings.NewReplacer("_", "", "-", "")

// nearestFields returns the paths of the known fields whose own names are nearest to name. Of those
// with one name, it prefers the field below parent, and then the first.
func nearestFields(parent, name string, known []string) (paths []string) {
	fold := func(name string) string { return strings.ToLower(withoutDelimiters.Replace(name)) }
	byName := map[string]string{}
	var names []string
	for _, path := range known {
		p, leaf := splitPath(path)
		if leaf = fold(leaf); byName[leaf] == "" {
			names = append(names, leaf)
		} else if p != parent {
			continue
		}
		byName[leaf] = path
	}
	name = fold(name)
	if path := cmp.Or(byName[name], byName[synonyms[name]]); path != "" {
		return []string{path}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	near := nearest.Names(name, names)
	if len(near) == 0 { // as for "signed" and "sign"
		near = slices.DeleteFunc(names, func(other string) bool { return len(other) < minStemChars || !strings.HasPrefix(name, other) })
	}
	for _, other := range near {
		paths = append(paths, byName[other])
	}
	return paths
}

// minStemChars is the length from which a known name counts as the stem of a longer, unknown one.
const minStemChars = 4

// synonyms has what other services call a field, and its name here, both without delimiters.
var synonyms = map[string]string{
	"url": "target", "payload": "body", "data": "body", "json": "body", "sendat": "notbefore", "retries": "maxattempts", "readonly": "scope",
	"state": "status", "status": "state",
}
