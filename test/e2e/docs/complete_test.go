package docs_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/apicode"
)

// TestErrorsPageListsEveryError compares errors.md with the errors in the API's source.
func TestErrorsPageListsEveryError(t *testing.T) {
	var want, got []string
	for _, e := range apiErrors(t) {
		want = append(want, e.status+" "+e.message)
	}
	variable := regexp.MustCompile(`<\w+>`)
	for _, row := range matchesInFile(t, manual+"errors.md", `(?m)^\| (\d{3}) ([^|]+) \| [^|]+ \|$`) {
		for _, message := range codeSpans(row[2]) {
			got = append(got, row[1]+" "+variable.ReplaceAllString(message, "*"))
		}
	}
	checkListed(t, "errors.md", got, want)
}

// TestErrorExamplesMatchSource checks the constant text of the OpenAPI document's example errors.
func TestErrorExamplesMatchSource(t *testing.T) {
	const quoted = `("(?:[^"\\]|\\.)*")`
	fits := func(template, literal string) bool {
		text, err := strconv.Unquote(literal)
		expr := "^" + strings.ReplaceAll(regexp.QuoteMeta(template), `\*`, ".*") + "$"
		return err == nil && regexp.MustCompile(expr).MatchString(text)
	}
	known := apiErrors(t)
	for _, m := range matchesInFile(t, root+"/api/openapi.json", `"error": `+quoted+`,\s*"detail": `+quoted) {
		if !slices.ContainsFunc(known, func(e apiError) bool { return fits(e.message, m[1]) && fits(e.detail, m[2]) }) {
			t.Errorf("openapi.json: the API never returns the error %s with the detail %s", m[1], m[2])
		}
	}
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

// codeSpans returns the texts between backticks.
func codeSpans(markdown string) (spans []string) {
	for _, m := range codeSpan.FindAllStringSubmatch(markdown, -1) {
		spans = append(spans, m[1])
	}
	return spans
}

// checkListed reports the entries that only the page, or only the program, has.
func checkListed(t *testing.T, page string, inPage, inProgram []string) {
	t.Helper()
	for _, entry := range inProgram {
		if !slices.Contains(inPage, entry) {
			t.Errorf("%s lacks %q", page, entry)
		}
	}
	for _, entry := range inPage {
		if !slices.Contains(inProgram, entry) {
			t.Errorf("%s lists %q, which the program does not have", page, entry)
		}
	}
}

// matchesInFile returns the submatches of expr in a file. It fails the test if there are none.
func matchesInFile(t *testing.T, file, expr string) [][]string {
	t.Helper()
	matches := regexp.MustCompile(expr).FindAllStringSubmatch(readText(t, file), -1)
	if len(matches) == 0 {
		t.Fatalf("%s: nothing matches %s", file, expr)
	}
	return matches
}

// An apiError is an error response in the API's source. A "*" stands for computed text.
type apiError struct{ status, message, detail string }

// sentinelMessages has the messages of the rows of web's table that take them from their error.
var sentinelMessages = map[string]string{
	"engine.ErrPending":   engine.ErrPending.Error(),
	"engine.ErrTooMany":   engine.ErrTooMany.Error() + ": *",
	"fanout.ErrOversize":  "too large: *",
	"engine.ErrNotLeader": "this node does not lead (any more)",
	"ErrRefused":          api.ErrRefused.Error() + ": *",
}

// apiErrors returns the Problem literals and the calls of problem.Missing in package api and the
// packages below it, and the rows of the table of responses in package web.
func apiErrors(t *testing.T) []apiError {
	t.Helper()
	var found []apiError
	err := filepath.WalkDir(root+"/api", func(path string, _ fs.DirEntry, err error) error {
		if dialect := filepath.Base(path); dialect == "svix" || dialect == "qstash" {
			return fs.SkipDir // errors under /api/v1 have other shapes
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if table, ok := node.(*ast.ValueSpec); ok && file.Name.Name == "web" && table.Names[0].Name == "responses" {
				for _, row := range table.Values[0].(*ast.CompositeLit).Elts {
					found = append(found, readResponse(row.(*ast.CompositeLit).Elts))
				}
			}
			if call, ok := node.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "problem.Missing" {
				field := textTemplate(call.Args[0])
				found = append(found, apiError{"400", field + " is missing", field + " must be " + textTemplate(call.Args[1])})
			}
			literal, ok := node.(*ast.CompositeLit)
			if !ok || literal.Type == nil || strings.TrimPrefix(types.ExprString(literal.Type), "problem.") != "Problem" {
				continue
			}
			switch e := readProblem(literal); e.status {
			case "r.status": // that literal copies a row
			case "r.Status": // of a provider's refusal
				for _, e.status = range []string{"401", "403", "405", "503"} {
					found = append(found, e)
				}
			default:
				found = append(found, e)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// readResponse extracts a row of the table: its error, status, message and detail.
func readResponse(row []ast.Expr) apiError {
	message := cmp.Or(sentinelMessages[types.ExprString(row[0])], textTemplate(row[2]))
	return apiError{types.ExprString(row[1]), message, textTemplate(row[3])}
}

// readProblem extracts the fields of a Problem literal.
func readProblem(literal *ast.CompositeLit) (e apiError) {
	for _, element := range literal.Elts {
		field, ok := element.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		switch types.ExprString(field.Key) {
		case "Status":
			e.status = statusNumber(types.ExprString(field.Value))
		case "Message":
			e.message = textTemplate(field.Value)
		case "Detail":
			e.detail = textTemplate(field.Value)
		}
	}
	return e
}

// statusNumber converts a name such as fasthttp.StatusNotFound to "404". Other text is unchanged.
func statusNumber(name string) string {
	for code := 400; code < 600; code++ {
		if name == "fasthttp.Status"+strings.ReplaceAll(http.StatusText(code), " ", "") {
			return strconv.Itoa(code)
		}
	}
	return name
}

// namedCodes holds the value of each constant that the API's source uses in place of a literal.
var namedCodes = map[string]string{
	"apicode.InsufficientScope": apicode.InsufficientScope,
	"apicode.Copy":              apicode.Copy,
}

// textTemplate evaluates a string concatenation, with "*" for each operand whose value is not known.
func textTemplate(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.BinaryExpr:
		return textTemplate(e.X) + textTemplate(e.Y)
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.SelectorExpr:
		if code, ok := namedCodes[types.ExprString(e)]; ok {
			return code
		}
	}
	return "*"
}
