package doctor

import (
	"fmt"
	"time"
)

const day = 24 * time.Hour

// span returns the rounded length of d in words.
func span(d time.Duration) string {
	d = d.Abs()
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%.0f days", d.Hours()/24)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%.0f hours", d.Hours())
	case d >= 2*time.Minute:
		return fmt.Sprintf("%.0f minutes", d.Minutes())
	}
	return fmt.Sprintf("%.1f seconds", d.Seconds())
}

func expiry(left time.Duration) string {
	if left <= 0 {
		return "expired " + span(left) + " ago"
	}
	return "expires in " + span(left)
}

func size(bytes int64) string {
	if bytes >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}
