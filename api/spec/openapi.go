package spec

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// object is a part of the OpenAPI document.
type object = map[string]any

// OpenAPI returns the OpenAPI 3.1 document of all routes, as JSON.
func OpenAPI() []byte {
	paths := object{}
	schemas := sharedSchemas()
	headers := object{}
	for _, i := range all {
		item, _ := paths[i.Path].(object)
		if item == nil {
			item = object{}
			paths[i.Path] = item
		}
		method := strings.ToLower(i.Method)
		if i.Switch == "" {
			item["parameters"] = variablesOf(i)
			item[method] = operationOf(i, schemas)
		} else {
			joinOperation(i, item[method].(object), schemas)
		}
	}
	addOperations(schemas)
	for key, h := range answerHeaders {
		headers[key] = object{"description": Sentence(h.doc), "required": h.required, "schema": h.schema}
	}
	refused := object{
		"description": "What failed, whether it may have taken effect, and what to do next.", "headers": headerRefs("ServedBy", "RetryAfter"),
		"content": object{"application/problem+json": object{"schema": schemaOf(reflect.TypeFor[Problem](), schemas)}},
	}
	doc, _ := json.Marshal(object{ // can't fail: the values are plain
		"openapi": "3.1.0",
		"info": object{
			"title": "coord", "version": "1", "description": overview, "license": object{"name": "Apache-2.0", "identifier": "Apache-2.0"},
		},
		"servers":  []any{object{"url": "/", "description": "Any member can answer any request."}},
		"security": []any{object{}, object{"digest": []any{}}, object{"token": []any{}}},
		"paths":    paths,
		"components": object{
			"securitySchemes": securitySchemes, "parameters": sharedParameters, "headers": headers, "schemas": schemas,
			"responses": object{"Refused": refused},
		},
	})
	return doc
}

// addOperations adds the schemas of the operations of a transaction.
func addOperations(schemas object) {
	var refs []any
	for _, o := range Operations() {
		t := reflect.TypeOf(o).Elem()
		s, name := requestSchema(Fields(t), schemas), cmp.Or(schemaNames[t.Name()], strings.TrimSuffix(t.Name(), "Op"))
		s["properties"].(object)["op"] = object{"const": Verb(o)}
		if _, ok := o.(*CheckOp); ok { // among the checks, op is optional
			schemas["Check"] = maps.Clone(s)
		}
		s["required"] = append(s["required"].([]any), "op")
		schemas[name], refs = s, append(refs, ref("schemas", name))
	}
	schemas["Op"] = object{"oneOf": refs}
}

// operationOf describes a route.
func operationOf(i *Info, schemas object) object {
	responses := object{
		strconv.Itoa(i.Status): responseOf(i, i.Status, i.Answer, i.Out, schemas), "default": ref("responses", "Refused"),
	}
	if also := i.Also; also.Out != nil {
		responses[strconv.Itoa(also.Status)] = responseOf(i, also.Status, also.Answer, reflect.TypeOf(also.Out), schemas)
	} else if also.Status != 0 {
		responses[strconv.Itoa(also.Status)] = object{"description": also.Answer}
	}
	if i.Event != "" {
		if responses["200"] == nil {
			responses["200"] = object{
				"description": "With `hold` or `Prefer: coord-progress`, the events. This is no grant.",
			}
		}
		mentionFormats(responses["200"].(object), jsonLines)
	}
	o := object{
		"tags": []any{i.Tag()}, "operationId": i.ID, "summary": i.Summary, "description": i.Detail,
		"parameters": parametersOf(i), "responses": responses,
	}
	if body := bodyOf(i, schemas); body != nil {
		o["requestBody"] = object{"required": i.Data == "" && !i.OptionalBody, "content": body}
	}
	return o
}

// bodyOf returns the content of the request's body; nil if it has none.
func bodyOf(i *Info, schemas object) object {
	if i.Data != "" {
		// The schema has no type, because a TypeScript client could then send only strings.
		data := object{"schema": object{"description": Sentence(i.Data)}}
		return object{string(Raw): data, "*/*": object{}} // the server ignores the content type
	}
	fields := slices.DeleteFunc(slices.Clone(i.In), func(f Field) bool { return f.Tag.Get("in") != "body" })
	if len(fields) == 0 {
		return nil
	}
	s := requestSchema(fields, schemas)
	if name := namedBodies[i.ID]; name != "" {
		schemas[name], s = s, ref("schemas", name)
	}
	return object{"application/json": object{"schema": s}}
}

// namedBodies are the names of the schemas of some request bodies, by operationId. Generated clients have types with these names.
var namedBodies = map[string]string{"txn": "Txn", "openSession": "Open", "openLease": "Open"}

// requestSchema returns the schema of a JSON object with these parameters.
func requestSchema(fields []Field, schemas object) object {
	properties, required := object{}, []any{}
	for _, f := range fields {
		s := f.schema(schemas)
		bytes := f.Type == reflect.TypeFor[[]byte]()
		if t := s["type"]; t == "array" || t == "object" || bytes {
			s["type"] = []any{t, "null"}
		}
		if bytes {
			properties[f.Name+"_base64"] = object{"type": "string"}
		}
		properties[f.Name] = describe(s, f.Doc())
		if f.Required {
			required = append(required, f.Name)
		}
	}
	return object{"type": "object", "additionalProperties": false, "required": required, "properties": properties}
}

// describe returns a schema with a description.
func describe(s object, doc string) object {
	if doc == "" {
		return s
	}
	s = maps.Clone(s)
	s["description"] = Sentence(doc)
	return s
}

// joinOperation adds a route to the description of another one, which has the same method and path.
func joinOperation(i *Info, o, schemas object) {
	params := o["parameters"].([]any)
	for _, p := range append(parametersOf(i), query(i.Switch, flag, i.Summary)) {
		p := p.(object)
		at := slices.IndexFunc(params, func(x any) bool { return x.(object)["name"] == p["name"] && x.(object)["$ref"] == p["$ref"] })
		if at < 0 {
			delete(p, "required")
			at, params = len(params), append(params, p)
		}
		if p["name"] == i.Switch && !i.Has(i.Switch) {
			params[at].(object)["allowEmptyValue"] = true
		}
	}
	o["parameters"] = params
	o["description"] = strings.TrimSpace(fmt.Sprintf("%s\n\nWith `%s`: %s. %s", o["description"], i.Switch, i.Summary, i.Detail))

	content := o["responses"].(object)["200"].(object)["content"].(object)["application/json"].(object)
	schema := content["schema"].(object)
	one, _ := schema["oneOf"].([]any)
	if one == nil {
		one = []any{schema}
	}
	out := schemaOf(i.Out, schemas)
	if out["$ref"] == schema["$ref"] { // a oneOf would change the types of generated clients
		return
	}

	one = append(one, out)
	for n, s := range one {
		if name, ok := s.(object)["$ref"].(string); ok && i.Path != nodePattern { // only those of nodes were released with names
			one[n] = schemas[path.Base(name)]
			delete(schemas, path.Base(name))
		}
	}
	content["schema"] = object{"oneOf": one}
	separate(one, schemas)
}

// separate keeps a response from matching two alternatives of a oneOf, although they allow other fields. If one has all the
// fields that another one requires, the latter excludes a field that only the former has. An anyOf would need no exclusions,
// but would change the types of generated clients.
func separate(alternatives []any, schemas object) {
	var all []object
	for _, s := range alternatives {
		if name, ok := s.(object)["$ref"].(string); ok {
			s = schemas[path.Base(name)]
		}
		all = append(all, s.(object))
	}
	lackedBy := func(s object) func(any) bool {
		return func(field any) bool { return s["properties"].(object)[field.(string)] == nil }
	}
	for _, a := range all {
		var excluded []any
		for _, b := range all {
			own := slices.IndexFunc(b["required"].([]any), lackedBy(a))
			if own >= 0 && !slices.ContainsFunc(a["required"].([]any), lackedBy(b)) {
				excluded = append(excluded, object{"required": []any{b["required"].([]any)[own]}})
			}
		}
		if excluded != nil {
			a["not"] = object{"anyOf": excluded}
		}
	}
}

// responseOf describes a response whose JSON is of the type out.
//
// All media types of a result have one type, because generators such as openapi-typescript make a
// union of them. No field of the JSON would be accessible beside a string, or beside a media type
// without a schema. So only the description names the alternatives to JSON.
func responseOf(i *Info, status int, answer string, out reflect.Type, schemas object) object {
	headers, content := headerRefs(i.Headers.Answer...), object{}
	if i.Location && status == 201 {
		headers["Location"] = ref("headers", "Location")
	}

	schema := resultSchema(i, out, schemas)
	if schema != nil {
		content["application/json"] = object{"schema": schema}
	}

	var others []string
	for _, format := range i.Formats {
		switch {
		case schema == nil && format == string(Raw):
			content[format] = object{"schema": object{"type": "string", "format": "binary"}}
		case schema == nil:
			content[format] = object{"schema": text}
		case format == "application/json" || format == jsonLines:
			content[format] = object{"schema": schema}
		default:
			others = append(others, format)
		}
	}

	response := object{"description": answer, "headers": headers, "content": content}
	mentionFormats(response, others...)
	return response
}

const jsonLines = "application/x-ndjson"

// mentionFormats names media types in the description of a response; responseOf has the reason.
func mentionFormats(response object, formats ...string) {
	if len(formats) > 0 {
		response["description"] = fmt.Sprintf("%s If the request selects it, the body is `%s`.",
			response["description"], strings.Join(formats, "` or `"))
	}
}

// resultSchema returns the schema of a response's JSON; nil if the response is never JSON.
func resultSchema(i *Info, out reflect.Type, schemas object) object {
	switch {
	case i.ID == ExportSubtree.ID:
		return object{"type": "object", "additionalProperties": ref("schemas", "ExportedNode")}
	case i.ID == ShowOpenAPI.ID:
		return documentSchema
	case out == reflect.TypeFor[None]():
		return nil
	}
	return schemaOf(out, schemas)
}

func headerRefs(keys ...string) object {
	headers := object{}
	for _, key := range keys {
		headers[answerHeaders[key].name] = ref("headers", key)
	}
	return headers
}

// variablesOf describes the variables of the path.
func variablesOf(i *Info) []any {
	list := []any{}
	for _, f := range i.In {
		if f.Arg > 0 {
			list = append(list, object{
				"name": f.Tag.Get("path"), "in": "path", "required": true, "description": Sentence(f.Doc()),
				"schema": f.schema(nil),
			})
		}
	}
	return list
}

func parametersOf(i *Info) []any {
	list := []any{}
	for _, name := range i.Headers.Request {
		list = append(list, ref("parameters", name))
	}
	for _, f := range i.In {
		if !f.InQuery() {
			continue
		}
		p := query(f.Name, f.schema(nil), f.Doc())
		if f.Type.Kind() == reflect.Bool || f.Type == reflect.TypeFor[*bool]() {
			p["schema"], p["allowEmptyValue"] = flag, true
		}
		if f.Required {
			p["required"] = true
		}
		if f.Required && f.Type == reflect.TypeFor[*string]() {
			p["allowEmptyValue"] = true
		}
		list = append(list, p)
		if f.Type == waitType {
			list = append(list, ref("parameters", "preferWait"))
		}
	}
	return list
}

func query(name string, schema object, doc string) object {
	p := object{"name": name, "in": "query", "schema": schema}
	if doc != "" {
		p["description"] = Sentence(doc)
	}
	return p
}

// Sentence makes a sentence of a phrase.
func Sentence(phrase string) string {
	if phrase == "" {
		return ""
	}
	return strings.ToUpper(phrase[:1]) + phrase[1:] + "."
}

func ref(kind, name string) object { return object{"$ref": "#/components/" + kind + "/" + name} }

// flag is the schema of a yes-or-no parameter. Programs with generated clients pass the strings of
// Flag, so it can't be only a boolean. Without x-go-type, oapi-codegen would replace their type.
var flag = object{"anyOf": []any{ref("schemas", "Flag"), object{"type": "boolean"}}, "x-go-type": "Flag"}

// shared are the types whose schemas the document has already.
var shared = map[reflect.Type]string{
	reflect.TypeFor[op.Zxid](): "Zxid", reflect.TypeFor[op.SessionID](): "SessionID", reflect.TypeFor[op.Time](): "Time",
	reflect.TypeFor[Duration](): "Duration", reflect.TypeFor[time.Duration](): "Duration",
	reflect.TypeFor[op.NodeKind](): "NodeKind", reflect.TypeFor[Operation](): "Op",
}

// schemaNames has the names of schemas that differ from those of their types. Clients generated
// from the document have types with these names.
var schemaNames = map[string]string{
	"Participant": "Contender", "PastHolder": "Tenure", "Events": "Poll",
	"CheckOp": "NamedCheck", "ChildrenOp": "ListChildren", "SubtreeOp": "ListSubtree",
}

// TypeName returns the name of a structure in the documents. That of another package has the name of the package before it.
func TypeName(t reflect.Type) string {
	switch pkg := path.Base(t.PkgPath()); pkg {
	case "spec":
		return t.Name()
	case "limits": // generated clients have types with these names
		return "Room" + t.Name()
	default:
		return strings.ToUpper(pkg[:1]) + pkg[1:] + t.Name()
	}
}

// schemaOf returns the schema of a type. Those of structures are added to schemas, by the names of their types.
func schemaOf(t reflect.Type, schemas object) object {
	if name := shared[t]; name != "" {
		return ref("schemas", name)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return schemaOf(t.Elem(), schemas)
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 { // in base64
			return object{"type": "string"}
		}
		if t.Elem().Kind() == reflect.Pointer {
			return object{"type": "array", "items": object{"oneOf": []any{object{"type": "null"}, structSchema(t.Elem().Elem(), schemas)}}}
		}
		return object{"type": "array", "items": schemaOf(t.Elem(), schemas)}
	case reflect.Map:
		if t.Elem().Kind() == reflect.Interface {
			return object{"type": "object"}
		}
		if t.Elem().Kind() == reflect.Pointer {
			return object{"type": "object", "additionalProperties": object{"type": []any{"string", "null"}}}
		}
		return object{"type": "object", "additionalProperties": schemaOf(t.Elem(), schemas)}
	case reflect.Struct:
		name := cmp.Or(schemaNames[t.Name()], TypeName(t))
		if schemas[name] == nil {
			schemas[name] = structSchema(t, schemas)
		}
		return ref("schemas", name)
	}
	if t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return object{"type": "string"}
	}
	return object{"type": "integer"}
}

// structSchema returns the schema of a structure itself. Within a oneOf it has to stand in place: there, oasdiff compares
// references by their names. It allows other fields, because a later release may add some.
func structSchema(t reflect.Type, schemas object) object {
	properties, required := object{}, []any{}
	for _, f := range Fields(t) {
		if f.Only("ws") {
			continue
		}
		var s object
		switch {
		case f.Type.Kind() != reflect.Pointer || f.Optional || f.Tag.Get("schema") != "" || f.Type.Elem().Kind() == reflect.String:
			s = f.schema(schemas)
		case f.Type.Elem().Kind() == reflect.Struct:
			s = object{"oneOf": []any{object{"type": "null"}, structSchema(f.Type.Elem(), schemas)}}
		default:
			s = object{"oneOf": []any{object{"type": "null"}, schemaOf(f.Type.Elem(), schemas)}}
		}
		properties[f.Name] = describe(s, f.Doc())
		if !f.Optional {
			required = append(required, f.Name)
		}
	}
	return object{"type": "object", "required": required, "properties": properties}
}

// schema returns the schema of a field, with what its tags say about its values.
func (f *Field) schema(schemas object) object {
	if name := f.Tag.Get("schema"); name != "" {
		return ref("schemas", name)
	}
	s := schemaOf(f.Type, schemas)
	if t := f.Type; t == reflect.TypeFor[**string]() || (t == reflect.TypeFor[*string]() && !f.Optional && schemas != nil) { // a parameter has no schemas
		s["type"] = []any{"string", "null"}
	}
	low, high := "minimum", "maximum"
	if s["type"] == "string" {
		low, high = "minLength", "maxLength"
	}
	if f.Arg > 0 && s["type"] == "string" {
		s[low] = 1
	}
	if _, ok := f.Tag.Lookup("min"); ok {
		s[low] = f.Min
	}
	if _, ok := f.Tag.Lookup("max"); ok {
		s[high] = f.Max
	}
	switch values := f.Tag.Get("enum"); values {
	case "":
	case "true", "false":
		return object{"const": values == "true"}
	default:
		s["enum"] = strings.Split(values, ",")
	}
	return s
}
