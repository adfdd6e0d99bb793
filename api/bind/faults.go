package bind

import (
	"fmt"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Faults collects what is wrong with the fields of one request.
type Faults struct {
	Fields  []spec.FieldError
	invalid bool             // there are other errors than unknown names
	whole   *spec.FieldError // reported only if there is no other error
}

// Add records what is wrong with a field.
func (f *Faults) Add(name, format string, args ...any) {
	f.Unknown(name, format, args...)
	f.invalid = true
}

// Unknown records a field that doesn't exist.
func (f *Faults) Unknown(name, format string, args ...any) {
	if !f.full() {
		f.Fields = append(f.Fields, spec.FieldError{Name: name, Reason: fmt.Sprintf(format, args...)})
	}
}

// full reports whether there are enough errors to stop.
func (f *Faults) full() bool { return len(f.Fields) >= maxFaults }

// Err returns all errors as one; nil if there are none.
func (f *Faults) Err() error {
	if len(f.Fields) == 0 && f.whole != nil {
		f.Add(f.whole.Name, "%s", f.whole.Reason)
	}
	if len(f.Fields) == 0 {
		return nil
	}
	code := op.UnknownField
	if f.invalid {
		code = op.BadRequest
	}
	first := f.Fields[0]
	return &problem.Error{What: op.Errorf(code, "%s: %s", first.Name, first.Reason), Fields: f.Fields}
}
