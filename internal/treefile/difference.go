package treefile

import (
	"fmt"
	"iter"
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

	for h := range hunks(splitLines(from), splitLines(to)) {
		if !complete && len(lines) > 2*previewLines {
			return append(lines, "… and more changes"), true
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

// hunks compares lines. The library limits its search, so the time grows only with the size of the
// texts, and a hunk may include equal lines if there are very many changes.
func hunks(from, to []string) iter.Seq[hunk] {
	return func(yield func(hunk) bool) {
		for _, d := range lcs.DiffLines(from, to) {
			h := hunk{line: d.Start, old: from[d.Start:d.End], new: to[d.ReplStart:d.ReplEnd]}
			for h.hidesChange() {
				for _, part := range partHunks(h.line, h.old[0], h.new[0]) {
					if !yield(part) {
						return
					}
				}
				h = hunk{line: h.line + 1, old: h.old[1:], new: h.new[1:]}
			}

			if len(h.old)+len(h.new) > 0 && !yield(h) {
				return
			}
		}
	}
}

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
func partHunks(line int, from, to string) (parts []hunk) {
	diffs := wordDiffs(from, to)
	for len(diffs) > 0 {
		n := 1
		for n < len(diffs) && diffs[n].Start-diffs[n-1].End <= 2*contextBytes {
			n++
		}

		first, last := diffs[0], diffs[n-1]
		old, offset := withContext(from, first.Start, last.End)
		new, _ := withContext(to, first.ReplStart, last.ReplEnd)
		parts = append(parts, hunk{line, offset, []string{old}, []string{new}})
		diffs = diffs[n:]
	}
	return parts
}

// wordDiffs returns the ranges of bytes in which two lines differ. It compares words, because a search
// among the bytes of unrelated values, such as two tokens, would dominate the time of an undo.
func wordDiffs(from, to string) []lcs.Diff {
	old, oldAt := splitWords(from)
	new, newAt := splitWords(to)
	diffs := lcs.DiffLines(old, new)
	for i, d := range diffs {
		d = lcs.Diff{Start: oldAt[d.Start], End: oldAt[d.End], ReplStart: newAt[d.ReplStart], ReplEnd: newAt[d.ReplEnd]}
		for d.Start < d.End && d.ReplStart < d.ReplEnd && from[d.Start] == to[d.ReplStart] {
			d.Start, d.ReplStart = d.Start+1, d.ReplStart+1
		}
		for d.Start < d.End && d.ReplStart < d.ReplEnd && from[d.End-1] == to[d.ReplEnd-1] {
			d.End, d.ReplEnd = d.End-1, d.ReplEnd-1
		}
		diffs[i] = d
	}
	return diffs
}

// splitWords splits a line after each separator. offsets has the start of each word, and the end.
func splitWords(line string) (words []string, offsets []int) {
	offsets = []int{0}
	for start := 0; start < len(line); {
		end := len(line)
		if i := strings.IndexAny(line[start:], " ,;&?"); i >= 0 {
			end = start + i + 1
		}
		words, offsets = append(words, line[start:end]), append(offsets, end)
		start = end
	}
	return words, offsets
}

// withContext returns a part of a line with whole characters around it, and where the result begins.
func withContext(line string, start, end int) (string, int) {
	start, end = max(0, start-contextBytes), min(len(line), end+contextBytes)
	for start > 0 && !utf8.RuneStart(line[start]) {
		start--
	}
	for end < len(line) && !utf8.RuneStart(line[end]) {
		end++
	}
	return line[start:end], start
}
