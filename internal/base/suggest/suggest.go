// Package suggest finds the name that a user meant but misspelt.
package suggest

// Nearest returns the name with the fewest different letters, or the first of several. It returns
// "" unless s looks like a typo of a name, because a wrong suggestion is worse than none.
func Nearest(s string, names []string) string {
	if len(s) < 2 || len(s) > 64 {
		return ""
	}

	// Two edits turn many short words into others, such as incr into once.
	best, least := "", max(1, (len(s)+1)/4)+1
	for _, name := range names {
		if d := distance(s, name); d < least && beginsAlike(s, name) {
			best, least = name, d
		}
	}
	return best
}

// beginsAlike tolerates a first letter that is missing or swapped with the second. Other beginnings
// make other words: unlock isn't lock, nor hget get.
func beginsAlike(s, name string) bool {
	return len(name) > 1 && (s[0] == name[0] || s[0] == name[1])
}

// distance returns the number of letters to insert, delete, replace or swap with the next one to change a into b.
func distance(a, b string) int {
	d := make([][]int, len(a)+1) // d[i][j] is the distance of a[:i] and b[:j]
	for i := range d {
		d[i] = make([]int, len(b)+1)
		d[i][0] = i
	}
	for j := range d[0] {
		d[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			d[i][j] = min(d[i-1][j-1]+cost, d[i-1][j]+1, d[i][j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d[i][j] = min(d[i][j], d[i-2][j-2]+1)
			}
		}
	}
	return d[len(a)][len(b)]
}
