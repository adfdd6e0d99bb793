package main

import (
	"fmt"
	"html"
	"math"
)

// plot draws how many times better than the best peer coord is, for each row that has a peer.
func (r *report) plot() []byte {
	const (
		width, top, step = 820, 62, 20
		origin, doubling = 430, 50 // in pixels: the position of 1, and the length of a factor of 2
	)
	at := func(factor float64) float64 { return origin + doubling*math.Log2(min(max(factor, 0.25), 64)) }
	var bars, grid []byte
	y := top
	for _, x := range r.rows {
		peer, factor := x.lead()
		if peer == "" {
			continue
		}
		colour := "#2563eb"
		if factor < 1 {
			colour = "#c2410c"
		}
		left, right := min(origin, at(factor)), max(origin, at(factor))
		bars = fmt.Appendf(bars, `<text x="16" y="%d">%s</text><rect x="%.0f" y="%d" width="%.0f" height="13" fill="%s"/><text x="%.0f" y="%[1]d">%.1[8]f ×</text>`+"\n",
			y+15, html.EscapeString(x.what), left, y+4, right-left, colour, right+6, factor)
		y += step
	}
	for factor := 0.5; factor <= 64; factor *= 2 {
		grid = fmt.Appendf(grid, `<path d="M%.0f %dV%d" stroke="#e5e7eb"/><text x="%.0[1]f" y="%[4]d" text-anchor="middle" fill="#57606a">%g</text>`+"\n",
			at(factor), top, y+4, y+20, factor)
	}
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12" fill="#1f2328">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="16" y="28" font-size="15" font-weight="bold">How many times better coord is than the best peer (logarithmic scale)</text>
<text x="16" y="48" fill="#57606a">%s</text>
%s%s</svg>
`, width, y+34, html.EscapeString(r.setting()), grid, bars)
}
