package coord

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// setOnly sets variables in the form NAME=value, and empties the others of the client.
func setOnly(t *testing.T, variables ...string) {
	for _, name := range slices.Concat(credentialVariables, tlsVariables, []string{"COORD_PASSWORD"}) {
		t.Setenv(name, "")
	}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// TestServiceRollout in test/e2e uses the variables with a member.
func TestEnvironment(t *testing.T) {
	token, file := spec.NewToken(), filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\ufefffrom-file\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	env := WithEnvironment()
	for _, c := range []struct {
		variables []string
		opts      []Option
		want      string // the header Authorization, or the beginning of the error
	}{
		{nil, []Option{env}, ""},
		{[]string{"COORD_TOKEN=" + token, "COORD_CACERT=missing"}, nil, ""},
		{[]string{"COORD_TOKEN=" + token + "\n", "COORD_TOKEN_FILE=missing"}, []Option{env}, "Bearer " + token},
		{[]string{"COORD_TOKEN=" + token, "COORD_TOKEN_FILE=" + file}, []Option{env}, "COORD_TOKEN and COORD_TOKEN_FILE have different tokens"},
		{[]string{"COORD_TOKEN=" + token, "COORD_TOKEN_FILE=" + file}, []Option{env, WithToken("own")}, "Bearer own"},
		{nil, []Option{WithBasicAuth("ann", "x"), WithEndpoints("localhost", "n1")}, "couldn't use the endpoints: with credentials, the endpoint n1 needs"},
		{nil, []Option{WithToken("own"), WithEndpoints("n1"), WithTLS(&tls.Config{})}, "Bearer own"},
		{[]string{"COORD_TOKEN_FILE=" + file}, []Option{env}, "Bearer from-file"},
		{[]string{"COORD_USER=ann", "COORD_PASSWORD=x"}, []Option{env}, "Basic YW5uOng="},
		{[]string{"COORD_TOKEN=" + token}, []Option{WithToken("own"), env}, "Bearer own"},
		{[]string{"COORD_CACERT=missing"}, []Option{WithTLS(&tls.Config{}), env}, ""},
		{[]string{"COORD_TOKEN=secret"}, []Option{env}, "COORD_TOKEN is not a token"},
		{[]string{"COORD_USER=ann:secret"}, []Option{env}, "COORD_USER contains a password"},
		{[]string{"COORD_TOKEN_FILE=missing"}, []Option{env}, "couldn't read the token"},
		{[]string{"COORD_CACERT=missing"}, []Option{env}, "couldn't use the TLS files of the environment: couldn't read missing"},
		{[]string{"COORD_CERT_KEY=k"}, []Option{env}, "couldn't use the TLS files of the environment: the key k needs a certificate"},
	} {
		setOnly(t, c.variables...)
		cfg, err := newConfig(c.opts)
		switch {
		case err != nil && (c.want == "" || !strings.HasPrefix(err.Error(), c.want) || strings.Contains(err.Error(), "secret")):
			t.Errorf("%q: %v, want %q", c.variables, err, c.want)
		case err == nil && cfg.authorization() != c.want:
			t.Errorf("%q: %q, want %q", c.variables, cfg.authorization(), c.want)
		}
	}
}

func TestErrorNamesUnusedVariable(t *testing.T) {
	setOnly(t, "COORD_TOKEN_FILE=a", "COORD_TLS_DIR=b")
	for cause, want := range map[error]string{ErrUnauthenticated: "COORD_TOKEN_FILE", endpoint.NeedsTLS: "COORD_TLS_DIR", errDown: ""} {
		client := newService(1).client()
		client.e.outOfReach([]error{cause})
		got := client.State().Err
		if !errors.Is(got, cause) || strings.Contains(got.Error(), want+" is set, but needs the option coord.WithEnvironment") != (want != "") {
			t.Errorf("after %v, the error is %q; want the variable %q", cause, got, want)
		}
		client.Close()
	}
}

func TestUserNeedsPassword(t *testing.T) {
	setOnly(t, "COORD_USER=ann")
	os.Unsetenv("COORD_PASSWORD") // setOnly restores it
	if _, err := newConfig([]Option{WithEnvironment()}); err == nil || !strings.Contains(err.Error(), "COORD_PASSWORD") {
		t.Errorf("newConfig returns %v; want an error that names COORD_PASSWORD", err)
	}
}
