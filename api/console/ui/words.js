// Finds the words or lines in which two texts differ.
import { diffArrays } from './shared/diff.js'

// A long word, such as a key in base64, is split too, so that a mark shows where it differs.
const split = (text = '') => text.match(/[\p{L}\p{M}\p{N}_]{1,32}|[^]/gu) ?? []

// Beyond these, all between the common beginning and end counts as different. The time grows with
// the edits times the length, so a large text with many repetitions needs the timeout, in ms.
const bounds = { maxEditLength: 1000, timeout: 1000 }

/**
 * Returns the lines of both texts, each as parts that are alternately the same, and different.
 * @type {(a: string, b: string) => string[][][]}
 */
export function compare(a, b) {
  const words = [split(a), split(b)]
  return common(words[0], words[1]).map((same, side) => inParts(words[side], same))
}

/** @type {(words: string[], same: boolean[]) => string[][]} */
function inParts(words, same) {
  const lines = [['']]
  words.forEach((word, i) => {
    const parts = lines[lines.length - 1]
    if (word === '\n') lines.push([''])
    else if (same[i] === (parts.length % 2 === 1)) parts[parts.length - 1] += word
    else parts.push(word)
  })
  return lines
}

/**
 * Reports for each item of a and of b whether it belongs to one longest common subsequence.
 * @type {(a: string[], b: string[]) => boolean[][]}
 */
export function common(a, b) {
  const shorter = Math.min(a.length, b.length)
  let [head, tail] = [0, 0]
  while (head < shorter && a[head] === b[head]) head++
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++

  const same = [a, b].map(list => list.map((_, i) => i < head || i >= list.length - tail))
  const [middleA, middleB] = [a, b].map(list => list.slice(head, list.length - tail))
  let [i, j] = [head, head]
  for (const { added, removed, count } of diffArrays(middleA, middleB, bounds) ?? []) {
    if (!added && !removed) {
      same[0].fill(true, i, i + count)
      same[1].fill(true, j, j + count)
    }
    if (!added) i += count
    if (!removed) j += count
  }
  return same
}
