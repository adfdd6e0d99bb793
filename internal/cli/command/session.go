package command

import (
	"fmt"
	"os"
	"strings"
)

// SessionID returns the session from the flag or the environment. Its secret comes only from the environment, because
// other users of the machine can see command lines.
func SessionID(flag string) string {
	if flag != "" {
		return flag
	}
	return os.Getenv("COORD_SESSION")
}

// SessionSecret returns the secret. Commands such as coord lock give it to their program in a file.
func SessionSecret() string {
	if s := os.Getenv("COORD_SESSION_SECRET"); s != "" {
		return s
	}
	b, _ := os.ReadFile(os.Getenv("COORD_SESSION_SECRET_FILE")) // without the file, the secret is empty
	return strings.TrimSpace(string(b))
}

// NoSecret returns the error for a request in a session whose secret isn't set.
func NoSecret(id string) error {
	return &Error{
		Code: ExitDenied, Err: fmt.Errorf("the secret of session %s is missing", id),
		Why:  "requests in a session need its secret",
		Next: "set COORD_SESSION_SECRET to what coord sessions open printed",
	}
}
