//go:build !linux

package memory

// dataLimit returns no limit. Other systems have none, or don't apply it to the memory that Go maps.
func dataLimit() (uint64, error) { return 0, nil }
