package treefile

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff/lcs"
)

const (
	previewBytes = 72 // of a line
	previewLines = 20 // of one side of a difference
	contextBytes = 18 // on each side of a change in a long line
)

// Preview returns the beginning of data for a line of a difference.
func Preview(data []byte) string {
	switch {
	case data == nil:
		return "null"
	case !isText(data):
		return fmt.Sprintf("(%d bytes, not text)", len(data))
	}
	return preview(string(data))
}

func preview(text string) string {
	if len(text) <= previewBytes {
		return strconv.Quote(text)
	}
	return strconv.Quote(strings.ToValidUTF8(text[:previewBytes], "")) + fmt.Sprintf("… (%d bytes)", len(text))
}

// dataDifference shows two values, or of long texts the parts that differ.
func dataDifference(from, to []byte) []string {
	areTexts := from != nil && to != nil && isText(from) && isText(to)
	if !areTexts || max(len(from), len(to)) <= previewBytes {
		return []string{Preview(from) + " -> " + Preview(to)}
	}
	lines, _ := TextDifference(string(from), string(to), false)
	return lines
}

// TextDifference shows the lines in which two texts differ, and of a long line the parts that do.
// Unless complete is set, the result has a bounded size, and cut says whether it lacks something.
func TextDifference(from, to string, complete bool) (lines []string, cut bool) {
	hunks := lineHunks(splitLines(from), splitLines(to))
	show := func(mark string, texts []string) {
		for i, text := range texts {
			switch {
			case complete:
				lines = append(lines, mark+strconv.Quote(text))
			case i == previewLines:
				lines, cut = append(lines, fmt.Sprintf("%s… (%d lines in all)", mark, len(texts))), true
				return
			default:
				lines, cut = append(lines, mark+preview(text)), cut || len(text) > previewBytes
			}
		}
	}

	for i, h := range hunks {
		if !complete && len(lines) > 2*previewLines {
			return append(lines, fmt.Sprintf("… (%d of %d changes)", i, len(hunks))), true
		}
		lines = append(lines, h.heading())
		show("- ", h.old)
		show("+ ", h.new)
	}
	return lines, cut
}

func splitLines(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// hunk is one place where two texts differ.
type hunk struct {
	line, offset int // in the old text and in that line, from 0
	old, new     []string
}

func (h hunk) heading() string {
	switch {
	case h.offset == 0:
		return fmt.Sprintf("from line %d:", h.line+1)
	case h.line == 0:
		return fmt.Sprintf("from byte %d:", h.offset+1)
	}
	return fmt.Sprintf("from line %d, byte %d:", h.line+1, h.offset+1)
}

// lineHunks compares lines. The library limits its search, so the time grows only with the size of
// the texts, and a hunk may include equal lines if there are very many changes.
func lineHunks(from, to []string) (hunks []hunk) {
	for _, d := range lcs.DiffLines(from, to) {
		h := hunk{line: d.Start, old: from[d.Start:d.End], new: to[d.ReplStart:d.ReplEnd]}
		for len(h.old) > 0 && len(h.new) > 0 && len(hunks) < maxParts && h.hidesChange() {
			hunks = append(hunks, partHunks(h.line, []byte(h.old[0]), []byte(h.new[0]))...)
			h = hunk{line: h.line + 1, old: h.old[1:], new: h.new[1:]}
		}
		if len(h.old)+len(h.new) > 0 {
			hunks = append(hunks, h)
		}
	}
	return hunks
}

// maxParts is the number of hunks from which lines are no longer divided, because that takes time.
const maxParts = 100

// hidesChange reports whether the previews of a pair of lines could end before their difference.
func (h hunk) hidesChange() bool {
	for i := range min(len(h.old), len(h.new), previewLines) {
		if min(len(h.old[i]), len(h.new[i])) > previewBytes/2 && max(len(h.old[i]), len(h.new[i])) > previewBytes {
			return true
		}
	}
	return false
}

// partHunks compares two versions of a line. Changes whose contexts would touch are one hunk.
func partHunks(line int, from, to []byte) (hunks []hunk) {
	diffs := lcs.DiffBytes(from, to)
	for len(diffs) > 0 {
		n := 1
		for n < len(diffs) && diffs[n].Start-diffs[n-1].End <= 2*contextBytes {
			n++
		}

		first, last := diffs[0], diffs[n-1]
		old, offset := withContext(from, first.Start, last.End)
		new, _ := withContext(to, first.ReplStart, last.ReplEnd)
		hunks = append(hunks, hunk{line, offset, []string{old}, []string{new}})
		diffs = diffs[n:]
	}
	return hunks
}

// withContext returns a part of a line with whole characters around it, and where the result begins.
func withContext(line []byte, start, end int) (string, int) {
	start, end = max(0, start-contextBytes), min(len(line), end+contextBytes)
	for start > 0 && !utf8.RuneStart(line[start]) {
		start--
	}
	for end < len(line) && !utf8.RuneStart(line[end]) {
		end++
	}
	return string(line[start:end]), start
}
