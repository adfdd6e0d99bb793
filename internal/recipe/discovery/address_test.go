package discovery

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestAddress(t *testing.T) {
	for _, good := range []string{
		"10.0.0.7", "::1", "2001:db8::3", "fe80::1%eth0", "localhost", "db", "db.example", "DB-1.example.com.", "my_service", "7up.example", "1a",
	} {
		if err := checkAddress(good); err != nil {
			t.Errorf("%s: %v", good, err)
		}
	}
	for _, bad := range []string{
		"", ".", "http://10.0.0.7", "${POD_IP}", "10.0.0.300", "10.0.0", "010.0.0.1", "10.0.0.7:80", "[::1]", "db:80", "a b", "a..b", "-a", "a-",
		"0.0.0.0", "::", "224.0.0.1", "a/b", "u@h", "db.0x1f", "bücher", strings.Repeat("a", 64), strings.Repeat("a.", 127) + "a",
	} {
		if err := checkAddress(bad); !errors.Is(err, &op.Error{Code: op.BadRequest}) {
			t.Errorf("%q is accepted: %v", bad, err)
		}
	}
}
