package endpoint

import (
	"strings"
	"testing"
)

func TestPrefixNeedsScheme(t *testing.T) {
	if _, err := Parse("a:7070/coord", false); err == nil || !strings.Contains(err.Error(), "must begin with http://") {
		t.Errorf("Parse of a prefix without a scheme = %v; want an error that asks for the scheme", err)
	}
}
