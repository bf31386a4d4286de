package fields

// A Dialect has the rules in which the APIs differ, and collects the errors of one request.
type Dialect interface {
	// Members splits an object. If f is the body, its Raw has not been checked. After an error, such
	// as a repeated name, Members returns nil.
	Members(f Field) []Member

	// Int parses a value other than null as an integer within inclusive bounds. After an error it
	// returns 0.
	Int(f Field, low, high int) int

	// WrongType records that f is not what is allowed, such as "a string".
	WrongType(f Field, allowed string)

	// Fail records that f breaks a rule. rule follows the field's name in the message: "must be ...".
	Fail(f Field, rule string)
}

// A Member is an unquoted name and its valid JSON value. Both may alias the request.
type Member struct {
	Name, Value []byte
	isRead      bool
}

// RequiredRule is the rule with which [Field.Required] fails.
const RequiredRule = "is required"

const repeatedRule = "is given twice"

// Options apply to a body and to the objects in it.
type Options uint8

// AnyCase matches names regardless of case, "_" and "-". Two members that match one name are an error.
const AnyCase Options = 1
