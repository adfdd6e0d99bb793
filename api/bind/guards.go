package bind

// EmptyGuard is the reason if an ETag, a token or an idempotency key is empty. It usually comes
// from a variable that a failed step has left unset, so it must not count as absent.
//
// An empty ETag is still ignored beside another condition or a null version, because some programs
// also send the fields that they don't use.
const EmptyGuard = "is empty, so it can't guard the write; give it a value, or leave it out"

// RefuseEmptyGuard records a fault if a field is the empty string. The field must still be read.
func (o *Object) RefuseEmptyGuard(name string) {
	if string(o.Fields[name]) == `""` {
		o.Fault(name, EmptyGuard)
	}
}

// refuseEmptyETag refuses an operation whose only condition is an empty ETag. A program that
// encodes a structure such as spec.CheckOp sends all conditions, and means none by an empty one.
func (o *Object) refuseEmptyETag() {
	if o.Fields["version"] == nil && string(o.Fields["absent"]) != "true" {
		o.RefuseEmptyGuard("if_match")
	}
}
