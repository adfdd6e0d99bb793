//go:build !unix

package audit

import "os"

// isDeleted is false, because Windows lets nobody delete an open file.
func isDeleted(*os.File) bool { return false }
