package lock

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestTexts: a text that is longer than its parameter allows, or isn't UTF-8, is refused before anything is sent.
func TestTexts(t *testing.T) {
	for name, c := range map[string]struct {
		lock      Options
		candidate CandidateOptions
		code      op.Code
	}{
		"the owner and the candidate are too long": {
			Options{Owner: strings.Repeat("x", 513)}, CandidateOptions{ID: strings.Repeat("x", 513)}, op.TooLarge,
		},
		"the metadata and the value are too long": {
			Options{Metadata: strings.Repeat("é", 2049)}, CandidateOptions{Value: strings.Repeat("é", 2049)}, op.TooLarge,
		},
		"the metadata and the value aren't text": {
			Options{Metadata: "\xff"}, CandidateOptions{Value: "\xff"}, op.BadRequest,
		},
	} {
		_, lock := NewLock(nil, Spec{Name: "a", Options: c.lock})
		_, election := NewElection(nil, Candidacy{Name: "a", CandidateOptions: c.candidate})
		for _, err := range []error{lock, election} {
			if !errors.Is(err, &op.Error{Code: c.code}) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
