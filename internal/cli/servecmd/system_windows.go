package servecmd

import (
	"errors"

	"github.com/coord-kv/coord/internal/cli/command"
)

func canServe() error {
	return &command.Error{
		Code: command.ExitUsage, Err: errors.New("serve isn't supported on Windows"),
		Why: "a power failure could lose acknowledged writes: run members on Linux, or use coord dev for development", Next: "coord dev --help",
	}
}
