// Finds the words in which two texts differ.

const split = (text = '') => text.match(/[\p{L}\p{M}\p{N}_]+|[^]/gu) ?? []
const maxCells = 1 << 22 // above it, all between the common beginning and end counts as different

/**
 * Returns the lines of text, each as parts that are alternately the same as in other, and different.
 * @type {(text: string, other: string) => string[][]}
 */
export function compare(text, other) {
  const words = split(text)
  const same = common(words, split(other))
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
 * Reports for each word of a whether it belongs to a longest common subsequence.
 * @type {(a: string[], b: string[]) => boolean[]}
 */
function common(a, b) {
  let [from, n, m] = [0, a.length, b.length]
  while (from < n && a[from] === b[from]) from++
  while (from < n && from < m && a[n - 1] === b[m - 1]) [n, m] = [n - 1, m - 1]
  const same = a.map((_, i) => i < from || i >= n)
  const width = m - from + 1
  if ((n - from + 1) * width > maxCells) return same

  const lengths = new Uint16Array((n - from + 1) * width) // of the subsequences of a[i:n] and b[j:m]
  const at = (i = 0, j = 0) => (i - from) * width + j - from
  for (let i = n - 1; i >= from; i--) {
    for (let j = m - 1; j >= from; j--) {
      lengths[at(i, j)] = a[i] === b[j] ? lengths[at(i + 1, j + 1)] + 1 : Math.max(lengths[at(i + 1, j)], lengths[at(i, j + 1)])
    }
  }
  for (let [i, j] = [from, from]; i < n && j < m; ) {
    if (a[i] === b[j]) [same[i++], j] = [true, j + 1]
    else if (lengths[at(i + 1, j)] >= lengths[at(i, j + 1)]) i++
    else j++
  }
  return same
}
