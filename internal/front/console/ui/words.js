// Finds the words or lines in which two texts differ.

// A long word, such as a key in base64, is split too, so that a mark shows where it differs.
const split = (text = '') => text.match(/[\p{L}\p{M}\p{N}_]{1,32}|[^]/gu) ?? []
const maxEdits = 500 // above it, all between the common beginning and end counts as different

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
  const last = lastRun(a.slice(head, a.length - tail), b.slice(head, b.length - tail))
  for (let run = last; run; run = run.before) {
    same[0].fill(true, head + run.i - run.length, head + run.i)
    same[1].fill(true, head + run.j - run.length, head + run.j)
  }
  return same
}

/**
 * Equal items that end before a[i] and b[j].
 * @typedef {{i: number, j: number, length: number, before?: Run}} Run
 */

/**
 * This is Myers' algorithm. Unlike a table of all pairs, it finds few edits in a long text quickly.
 * @type {(a: string[], b: string[]) => Run | undefined}
 */
function lastRun(a, b) {
  /** @type {(i: number, j: number, before?: Run) => Run} */
  function runFrom(i, j, before) {
    let length = 0
    while (i + length < a.length && a[i + length] === b[j + length]) length++
    return { i: i + length, j: j + length, length, before: before?.length ? before : before?.before }
  }

  let furthest = [runFrom(0, 0)] // by how many of the edits are removals
  for (let edits = 1; edits <= maxEdits; edits++) {
    const complete = furthest.find(run => run.i >= a.length && run.j >= b.length)
    if (complete) return complete

    const next = []
    for (let removals = 0; removals <= edits; removals++) {
      const [left, above] = [removals > 0 && furthest[removals - 1], furthest[removals]]
      const removes = left && (!above || left.i >= above.i)
      next.push(removes ? runFrom(left.i + 1, left.j, left) : runFrom(above.i, above.j + 1, above))
    }
    furthest = next
  }
}
