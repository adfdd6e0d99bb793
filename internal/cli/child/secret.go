//go:build unix

package child

import (
	"errors"
	"os"
)

// secretFile writes a secret to a file that only this user can read, for systems without files that have no directory
// entry. The supervisor removes the file.
func secretFile(data []byte) (string, error) {
	f, err := os.CreateTemp(os.Getenv("XDG_RUNTIME_DIR"), secretName)
	if err != nil {
		return "", err
	}
	removeAtEnd = append(removeAtEnd, f.Name())
	_, err = f.Write(data)
	return f.Name(), errors.Join(err, f.Close())
}

// removeAtEnd has the names of files to remove when the supervisor ends.
var removeAtEnd []string

func removeSecrets() {
	for _, name := range removeAtEnd {
		os.Remove(name)
	}
}
