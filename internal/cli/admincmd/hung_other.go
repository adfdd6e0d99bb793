//go:build !linux

package admincmd

import (
	"context"
	"errors"
	"time"
)

func endProcessAt(context.Context, string, time.Duration) error { return errors.ErrUnsupported }
