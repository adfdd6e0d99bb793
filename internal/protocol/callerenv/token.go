package callerenv

import (
	"errors"
	"os"
	"strings"

	"github.com/coord-kv/coord/internal/base/userfile"
)

// CheckTokenVariables returns an error if COORD_TOKEN and COORD_TOKEN_FILE have different tokens.
// Either may be left over from work with another cluster or account.
func CheckTokenVariables() error {
	token, inFile := strings.Trim(os.Getenv("COORD_TOKEN"), " \t\r\n\ufeff"), ExportedFileToken()
	if token != "" && inFile != "" && token != inFile {
		return errors.New("COORD_TOKEN and COORD_TOKEN_FILE have different tokens; unset one of them")
	}
	return nil
}

// ExportedFileToken returns the content of COORD_TOKEN_FILE, only for comparisons. It returns "" for
// a pipe, which can be read only once, and for a file that this user can't read, as under su.
func ExportedFileToken() string {
	path, err := userfile.Path(os.Getenv("COORD_TOKEN_FILE"))
	if err != nil || tryToOpen(path) != nil {
		return ""
	}

	const maxBytes = 4096
	raw, _ := userfile.Read(path, maxBytes) // a client that needs the file reports these errors
	text, _ := userfile.Text(raw)
	return strings.TrimSpace(text)
}
