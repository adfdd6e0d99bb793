// Shows how values change: by lines, and within the changed lines by words.
import { html, useMemo, useState } from './shared/preact.js'
import { asHex, bytesOf } from './data.js'
import { count, plural, size } from './format.js'
import { KeyName } from './parts.js'
import { common, compare } from './words.js'

const firstRows = 300
const contextLines = 2

// How much is shown of each end of a long text.
const contextCharacters = 80
const changedCharacters = 1000

/** Stands for a part of a text until it is clicked. */
function Gap({ text = '' }) {
  const [open, setOpen] = useState(false)
  return open ? text : html`<button type="button" class="link" onClick=${() => setOpen(true)}>
    ${` … show ${count(text.length)} characters … `}
  </button>`
}

/** Shortens a text in the middle, if it is much longer than both its ends. */
function shorten(text = '', end = 0) {
  if (text.length <= 3 * end) return text
  return html`${text.slice(0, end)}<${Gap} text=${text.slice(end, -end)} />${text.slice(-end)}`
}

/** Shows a line from compare. A changed line ending would be invisible without its sign. */
const marked = (/** @type {string[]} */ parts) => parts.map((part, i) => (i % 2
  ? html`<mark>${shorten(part.replaceAll('\r', '[CR]'), changedCharacters)}</mark>`
  : shorten(part, parts.length > 1 ? contextCharacters : changedCharacters)))

const signs = { del: '−', ins: '+', div: ' ' }

/** @type {(tag: keyof typeof signs, number: number | false, parts: string[]) => Content} */
const row = (tag, number, parts) => html`
  <${tag} class="numbered" data-line=${number || ''} data-sign=${signs[tag]}>${marked(parts)}<//>`

/**
 * Stands for equal lines. Each click shows as many as a first page has.
 * @param {{lines: string[], start: number, end: number}} props
 */
function EqualLines({ lines, start, end }) {
  const [open, setOpen] = useState(0)
  const shown = lines.slice(start, Math.min(start + open, end))
  const rest = end - start - shown.length
  return html`${shown.map((line, i) => row('div', start + i + 1, [line]))}
    ${rest > 0 && html`<p class="numbered">
      <button type="button" class="link" onClick=${() => setOpen(open + firstRows)}>${plural(rest, 'equal line')}</button>
    </p>`}`
}

/**
 * Returns the lines from start on, up to the next one that both values have.
 * @type {(lines: string[], same: boolean[], start: number) => string[]}
 */
function different(lines, same, start) {
  const end = same.indexOf(true, start)
  return lines.slice(start, end < 0 ? lines.length : end)
}

/** @param {Difference} change */
function* rowsOf({ key, from, to }) {
  const verb = from === null ? 'added' : to === null ? 'deleted' : ''
  if (key) yield html`<p class="key"><${KeyName} text=${key} /> <span class="note">${verb}</span></p>`

  const [a, b] = [from?.split('\n') ?? [], to?.split('\n') ?? []]
  const [sameA, sameB] = common(a, b)
  const number = (index = 0) => Math.max(a.length, b.length) > 1 && index + 1

  for (let [i, j] = [0, 0]; i < a.length || j < b.length; ) {
    let equal = 0
    while (sameA[i + equal] && sameB[j + equal]) equal++
    const leading = i + j > 0 ? contextLines : 0
    const trailing = i + equal < a.length || j + equal < b.length ? contextLines : 0
    const skipped = equal - leading - trailing
    for (let n = 0; n < equal; n++) {
      if (skipped < 2 || n < leading || n >= equal - trailing) yield row('div', j + n + 1, [b[j + n]])
      else if (n === leading) yield html`<${EqualLines} lines=${b} start=${j + n} end=${j + n + skipped} />`
    }
    i += equal
    j += equal

    const [removed, added] = [different(a, sameA, i), different(b, sameB, j)]
    const [before, after] = removed.length && added.length
      ? compare(removed.join('\n'), added.join('\n'))
      : [removed, added].map(lines => lines.map(line => [line]))
    for (const parts of before) yield row('del', number(i++), parts)
    for (const parts of after) yield row('ins', number(j++), parts)
  }
}

/** Values after the last row aren't compared, which bounds the cost of a large change. */
function someRows(/** @type {Difference[]} */ changes, limit = 0) {
  const rows = []
  for (const change of changes) {
    for (const next of rowsOf(change)) {
      if (rows.length === limit) return { rows, more: true }
      rows.push(next)
    }
  }
  return { rows, more: false }
}

/**
 * A change without a key has no heading.
 * @param {{of: Difference[], label?: string}} props
 */
export function Differences({ of: changes, label = 'Differences' }) {
  const [limit, setLimit] = useState(firstRows)
  const inputs = [limit, ...changes.flatMap(c => [c.key, c.from, c.to])]
  const { rows, more } = useMemo(() => someRows(changes, limit), inputs)

  return html`<div class="diff m" tabindex="0" role="group" aria-label=${label}>
    ${rows.length ? rows : html`<p>No value differs.</p>`}
  </div>
  ${more && html`<p class="pager">
    <button type="button" class="link" onClick=${() => setLimit(2 * limit)}>Show more changes</button>
  </p>`}`
}

// Characters of base64. Larger values are compared on request, because a history has many.
const maxBinary = 1000

/**
 * Compares the data of two nodes, as hex unless both are text. Equal data shows nothing.
 * @param {{from?: NodeValue, to?: NodeValue}} props
 */
export function DataDifference({ from = {}, to = {} }) {
  const [asked, setAsked] = useState(false)
  return useMemo(() => {
    if ((from.data || '') === (to.data || '') && from.data_base64 === to.data_base64) return null

    const binary = from.data_base64 || to.data_base64
    if (binary && !asked && [from, to].some(value => (value.data_base64 ?? value.data ?? '').length > maxBinary)) {
      return html`<p class="note">
        Not text: ${size(bytesOf(from).length)} before, ${size(bytesOf(to).length)} after.
        ${' '}<button type="button" class="link" onClick=${() => setAsked(true)}>Compare as hex</button>
      </p>`
    }
    const [a, b] = [from, to].map(value => (binary ? asHex(bytesOf(value)) : value.data) || null)
    return html`${binary && html`<p class="note">Not text, so shown as hex.</p>`}
      <${Differences} of=${[{ key: '', from: a, to: b }]} />`
  }, [asked, from.data, from.data_base64, to.data, to.data_base64])
}
