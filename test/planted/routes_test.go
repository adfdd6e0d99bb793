package planted

// Bugs in how requests are made from the structures of api/spec, and read into them.
func init() {
	bugs = append(bugs, []bug{
		{"spec-acl-entry-selects", "PUT with an entry in ?acl is routed to the access control list", []edit{
			{"api/router/router.go", `value != "" && rt.Has(v.Switch)`, `value != "" && false`},
		}, "api/spec"},
		{"spec-etag-ignored", "operations ignore if_match", []edit{
			{"api/spec/operations.go", `cond, _ := ParseETag(c.IfMatch)`, `cond := op.Always`},
		}, "api/spec"},
		{"spec-base64-skipped", "data_base64 is read only together with data", []edit{
			{"api/bind/bind.go", ` && f.Type != bytesType`, ``},
		}, "api/spec"},
		{"spec-max-ahead", "a client doesn't wait although exactly max_ahead others are ahead", []edit{
			{"internal/recipe/lock/lock.go", `> l.spec.MaxAhead`, `>= l.spec.MaxAhead`},
		}, "coord/lock"},
		{"spec-false-sent-as-true", "Ask sends an optional flag that is false as true", []edit{
			{"coord/ask.go", `if x {`, `if true {`},
		}, "api/spec"},
		{"key-ignored", "a write ignores an idempotency key that its route doesn't list", []edit{
			{"api/headers.go", `c.refuseKey(keyUnusable)`, ``},
		}, "api"},
		{"refusal-not-kept", "the retry of a refused break takes the lock from a later holder", []edit{
			{"internal/recipe/attempt/attempt.go", `if !Repeats(c) {`, `if true {`},
		}, "api"},
		{"fallback-emptied", "a start at an empty cluster overwrites the fallback file", []edit{
			{"internal/recipe/appconfig/saved.go", `case s.Empty() && err == nil`, `case false && err == nil`},
		}, "coord/config"},
		{"import-prunes-recipes", "an import deletes the nodes of a recipe", []edit{
			{"internal/treefile/recipes.go", `c.Old != nil && c.New != nil && !c.ChangesData()`, `c.Old != nil && (c.New == nil || !c.ChangesData())`},
		}, "internal/treefile"},
	}...)
}
