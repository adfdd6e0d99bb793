package main

import (
	"fmt"
	"html"
	"math"
)

const (
	clearLead = 1.25  // the smallest lead that the noise of a shared machine doesn't explain
	noLead    = 0.995 // the smallest that is shown as 1.00
)

// plot draws how many times better than the best peer coord is, for each row that has a peer.
func (r *report) plot() []byte {
	const (
		width            = 960
		top              = 80
		step             = 20
		origin, doubling = 530, 50 // in pixels: the position of 1, and the length of a factor of 2
		lowest, highest  = 0.25, 64
	)
	at := func(factor float64) float64 { return origin + doubling*math.Log2(min(max(factor, lowest), highest)) }
	var bars, grid []byte
	var from origins
	y := top
	for _, x := range r.rows {
		peer, factor := x.lead()
		colour, digits := "#2563eb", 1
		switch {
		case peer == "":
			continue
		case factor < noLead:
			colour, digits = "#c2410c", 2
		case factor < clearLead:
			colour, digits = "#6b7280", 2
		}
		left, right := min(origin-1, at(factor)), max(origin+1, at(factor)) // a factor of 1 still has a mark
		bars = fmt.Appendf(bars, `<text x="16" y="%d">%s</text>`, y+15, html.EscapeString(x.what+from.mark(x)))
		bars = fmt.Appendf(bars, `<rect x="%.0f" y="%d" width="%.0f" height="13" fill="%s"/>`, left, y+4, right-left, colour)
		bars = fmt.Appendf(bars, `<text x="%.0f" y="%d">%.*f × %s</text>`+"\n", right+6, y+15, digits, factor, title(peer))
		y += step
	}
	for factor := lowest; factor <= highest; factor *= 2 {
		colour := "#e5e7eb"
		if factor == 1 {
			colour = "#57606a"
		}
		grid = fmt.Appendf(grid, `<path d="M%.0f %dV%d" stroke="%s"/><text x="%.0[1]f" y="%[5]d" text-anchor="middle" fill="#57606a">%g</text>`+"\n",
			at(factor), top, y+4, colour, y+20, factor)
	}
	y += step
	for _, note := range from.notes() {
		y += step
		grid = fmt.Appendf(grid, `<text x="16" y="%d" fill="#57606a">%s</text>`+"\n", y, html.EscapeString(note))
	}
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12" fill="#1f2328">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="16" y="28" font-size="15" font-weight="bold">How many times better coord is than the best peer (logarithmic scale)</text>
<text x="16" y="48" fill="#57606a">Blue: better. Grey: about the same. Orange: worse.</text>
<text x="16" y="65" fill="#57606a">%[3]s</text>
%s%s</svg>
`, width, y+14, html.EscapeString(r.software()), grid, bars)
}
