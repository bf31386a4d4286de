package main

import (
	"maps"
	"slices"
)

// minCommonUses is how many routes must share a parameter or an error for it to be printed once.
const minCommonUses = 10

// errorQualifiers distinguishes the common errors that have the same status, by their names.
var errorQualifiers = map[string]string{"CrossOrigin": "key or session", "AdminClosed": "admin"}

// operations returns the operation of every route.
func (d *document) operations() []*object {
	var found []*object
	paths := d.root.get("paths")
	for _, path := range paths.names {
		item := paths.get(path)
		for _, method := range item.names {
			if method != "parameters" {
				found = append(found, item.get(method))
			}
		}
	}
	return found
}

// countUses counts the routes, and how many of them refer to each parameter and response.
func (d *document) countUses() {
	d.uses = map[string]int{}
	for _, op := range d.operations() {
		d.routes++
		for _, p := range op.list("parameters") {
			d.uses[p.text("$ref")]++
		}
		responses := op.get("responses")
		for _, status := range responses.names {
			d.uses[responses.get(status).text("$ref")]++
		}
	}
}

// isCommon reports whether the target of a $ref is printed once, instead of under each route.
func (d *document) isCommon(ref string) bool {
	return ref != "" && d.uses[ref] >= minCommonUses
}

// isCommonError reports whether a response is an error that is printed once.
func (d *document) isCommonError(status, ref string) bool {
	return status >= "400" && d.isCommon(ref)
}

// errorLabel returns the text by which a route refers to a common error, such as "403 (admin)".
func errorLabel(status, name string) string {
	if qualifier := errorQualifiers[name]; qualifier != "" {
		return status + " (" + qualifier + ")"
	}
	return status
}

// commonParameters writes the section with the parameters that many routes share.
func (d *document) commonParameters() {
	d.printf("## Common parameters\n\n")
	d.printf("Many routes accept these parameters. Each route names the ones that it accepts.\n\n%s", parameterColumns)
	all := d.root.get("components", "parameters")
	for _, name := range all.names {
		if d.isCommon("#/components/parameters/" + name) {
			d.printf("%s", d.parameterRow(all.get(name)))
		}
	}
	d.printf("\n")
}

// commonErrors writes the section with the errors that many routes share.
func (d *document) commonErrors() {
	ofEvery, ofMany := map[string]string{}, map[string]string{} // descriptions by label
	for _, op := range d.operations() {
		responses := op.get("responses")
		for _, status := range responses.names {
			ref := responses.get(status).text("$ref")
			if !d.isCommonError(status, ref) {
				continue
			}
			r, name := d.target(responses.get(status))
			table := ofMany
			if d.uses[ref] == d.routes {
				table = ofEvery
			}
			table[errorLabel(status, name)] = r.text("description")
		}
	}
	d.printf("## Common errors\n\n")
	d.printf("The body of these responses is an [Error](#error). [Errors](errors.md) explains the values of its field `error`.\n\n")
	d.printf("Every route can return these errors:\n\n")
	d.errorTable(ofEvery)
	d.printf("A route can return the following errors if it names them below its own table of responses:\n\n")
	d.errorTable(ofMany)
}

// errorTable writes the descriptions of errors in the order of their labels.
func (d *document) errorTable(descriptions map[string]string) {
	d.printf("| status | description |\n| --- | --- |\n")
	for _, label := range slices.Sorted(maps.Keys(descriptions)) {
		d.printf("| %s | %s |\n", label, cell(descriptions[label]))
	}
	d.printf("\n")
}
