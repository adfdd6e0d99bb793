// Tables, and the layout of most screens: a list with the details of one row beside it.
import { html, useLayoutEffect, useRef, useState } from './shared/preact.js'
import { Head } from './dialogs.js'
import { count } from './format.js'
import { useLive, view } from './live.js'
import { Empty, Filter, Missing, useTint } from './parts.js'
import { go, href, route } from './route.js'

const pageSize = 50

const cssLength = (/** @type {number | string | undefined} */ n) => (typeof n === 'number' ? `${n}px` : n)

/**
 * With screen, each row is a link to its details.
 * @template T
 * @param {{label: string, columns: Column<T>[], rows: T[], id: (row: T) => string, screen?: string, selected?: string}} props
 */
export const Table = ({ label, columns, rows, id, screen, selected }) => html`
  <div class="box">
    <table aria-label=${label}>
      <thead><tr>${columns.map(c => html`<th class=${c.class} style=${{ width: cssLength(c.width) }}>${c.title}</th>`)}</tr></thead>
      <tbody>${rows.map(row => html`<${Row} key=${id(row)} name=${id(row)} ...${{ row, columns, screen, selected }} />`)}</tbody>
    </table>
  </div>`

/**
 * @template T
 * @param {{row: T, name: string, columns: Column<T>[], screen?: string, selected?: string}} props
 */
const Row = ({ row, name, columns, screen, selected }) => html`
  <tr ref=${useTint(screen && JSON.stringify(row))} onClick=${screen && (() => go(screen, name))}>
    ${columns.map((c, i) => html`<td class=${c.class} data-title=${i ? c.title : null}>
      ${screen && !i ? html`<a class="row" href=${href(screen, name)} aria-current=${name === selected}>${c.cell(row)}</a>` : c.cell(row)}
    </td>`)}
  </tr>`

/** @param {{page: Page<unknown>, onMove: (offset: number) => void}} props */
export function Pager({ page: { offset, total, hidden }, onMove }) {
  const end = Math.min(offset + pageSize, total)
  return html`
    ${total > pageSize && html`<div class="tools pager">
      <span class="note">${count(offset + 1)}–${count(end)} of ${count(total)}</span>
      <button class="btn right" data-repeats disabled=${!offset} onClick=${() => onMove(offset - pageSize)}>Previous</button>
      <button class="btn" data-repeats disabled=${end === total} onClick=${() => onMove(end)}>Next</button>
    </div>`}
    ${hidden > 0 && html`<p class="note pager">${count(hidden)} not shown, for lack of <a href="#access">rights</a>.</p>`}`
}

/**
 * Keeps the order of rows while the pointer is over them, so that a click hits what the user has seen.
 * @type {<T>(rows: T[], id: (row: T) => string, hold: boolean) => T[]}
 */
function useSteady(rows, id, hold) {
  const order = useRef(rows.map(id))
  const kept = hold ? order.current.flatMap(name => rows.filter(row => id(row) === name)) : []
  if (kept.length) return kept
  order.current = rows.map(id)
  return rows
}

/**
 * @template T
 * @typedef {object} List
 * @property {string} title
 * @property {string} view
 * @property {string} order
 * @property {string} [filter] at first
 * @property {Column<T>[]} columns
 * @property {(row: T) => string} id
 * @property {{title: string, command: string}} empty
 * @property {(props: {name: string}) => Content} [Details] without it, the list has the whole width
 * @property {(props: {name: string}) => Content} [Below] what the selected row shows below the list
 * @property {(props: {page: Page<T>}) => Content} [Findings]
 * @property {() => Content} [Tools] beside the filter
 * @property {(page: Page<T>) => Content} [note] what the list leaves out
 */

/**
 * @template T
 * @param {List<T>} list
 */
export function ListScreen(list) {
  const { screen, name } = route.use()
  const [query, setQuery] = useState({ filter: list.filter ?? '', offset: 0 })
  const [pointed, setPointed] = useState(/** @type {unknown} */ (null)) // the query when the pointer entered
  /** @type {Live<Page<T>>} */
  const { data, problem } = useLive(view(list.view, query))
  const rows = useSteady(data?.rows ?? [], list.id, pointed === query)
  const fresh = (data?.rows.length ?? 0) - rows.length

  const preselected = useRef('') // stays while it is listed, so that the details don't jump
  if (!rows.some(row => list.id(row) === preselected.current)) preselected.current = rows.length ? list.id(rows[0]) : ''
  const selected = list.Details && (name || preselected.current)
  useLayoutEffect(() => void (name && document.querySelector('.details')?.scrollIntoView()), [name, !data])

  return html`
    <div class="split">
      <div class="pane">
        <${Head}>${list.title}<//>
        ${data && list.Findings && html`<${list.Findings} page=${data} />`}
        <div class="tools">
          <${Filter} label="Filter" value=${query.filter} onInput=${(filter = '') => setQuery({ filter, offset: 0 })} />
          ${list.Tools && html`<${list.Tools} />`}
          ${rows.length > 0 && html`<span class="note right">${fresh > 0 && html`<b>${fresh} new · </b>`}${count(data?.total)} in all, ${list.order}</span>`}
        </div>
        <div class="rows" onPointerEnter=${() => setPointed(query)} onPointerLeave=${() => setPointed(null)}>
          ${!data ? html`<${Missing} problem=${problem} />`
            : rows.length ? html`<${Table} label=${list.title} columns=${list.columns} id=${list.id} ...${{ rows, screen, selected }} />`
            : query.filter ? html`<${Empty} title="Nothing matches the filter" />`
            : data.hidden ? html`<${Empty} title="Nothing that you may read" />`
            : html`<${Empty} ...${list.empty} />`}
        </div>
        ${data && html`<${Pager} page=${data} onMove=${(offset = 0) => setQuery({ ...query, offset })} />`}
        ${data && list.note?.(data) && html`<p class="note pager">${list.note(data)}</p>`}
        ${selected && list.Below && html`<${list.Below} key=${selected} name=${selected} />`}
      </div>
      ${selected && html`<section class="pane details" aria-label="Details" tabindex="0"><${list.Details} key=${selected} name=${selected} /></section>`}
    </div>`
}

/**
 * The frame of a list's Below. It takes room from the list, so it brings the selected row back
 * into view. If it is late, and appears while the user reads something else, it scrolls nothing.
 * @param {{label: string, late: boolean, children: Content}} props
 */
export function BelowList({ label, late, children }) {
  const section = useRef(/** @type {HTMLElement | null} */ (null))
  useLayoutEffect(() => {
    if (late || !route.value.name) return
    document.querySelector('.rows [aria-current=true]')?.scrollIntoView({ block: 'nearest' })

    // If the details are below too, the page has scrolled past this section to them.
    const details = document.querySelector('.details')?.getBoundingClientRect()
    if (details && details.left < (section.current?.getBoundingClientRect().right ?? 0)) section.current?.scrollIntoView()
  }, [])
  return html`<section ref=${section} class="below" aria-label=${label}>${children}</section>`
}

/** @param {{name: string, children?: Content}} props */
export const DetailsHead = ({ name, children }) => html`<div class="head"><h2><bdi>${name}</bdi></h2>${children}</div>`
