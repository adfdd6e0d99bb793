import { html, useLayoutEffect, useState } from './shared/preact.js'
import { count, sentence } from './format.js'
import { sleep, useLive, view } from './live.js'
import { Name } from './parts.js'
import { go } from './route.js'
import { send } from './socket.js'

const maxNodes = 8

/** @typedef {{text: string, rows: Hit[], searched: number, more?: boolean, problem?: Problem}} Found */

/**
 * Finds nodes by name. Each request searches a part of the tree, and the member then rests for as long as that took.
 * @type {(text: string) => Found}
 */
function useFound(text) {
  const [found, setFound] = useState(/** @type {Found} */ ({ text, rows: [], searched: 0 }))
  useLayoutEffect(() => {
    let [stopped, all] = [false, /** @type {Found} */ ({ text, rows: [], searched: 0 })]
    async function search(rest = 150, position = {}) {
      await sleep(rest)
      if (stopped) return
      const start = performance.now()
      /** @type {Live<Found & {next?: Record<string, string>}>} */
      const { data, problem } = await send({ url: view('find', { filter: text, limit: maxNodes - all.rows.length, ...position }) })
      if (stopped) return
      setFound((all = { text, rows: [...all.rows, ...(data?.rows ?? [])], searched: all.searched + (data?.searched ?? 0), more: !!data?.next, problem }))
      if (data?.next) search(performance.now() - start, data.next)
    }
    if (text) search()
    else setFound(all)
    return () => void (stopped = true)
  }, [text])
  return found
}

/** The search field of the top bar. */
export function Search() {
  const [text, setText] = useState('')
  const [at, setAt] = useState(0)
  const [entered, setEntered] = useState(false) // Enter waits for the hits of the whole text
  /** @type {Live<Hit[]> & {loading: boolean}} */
  const named = useLive(text.trim() && view('search', { filter: text }))
  const wanted = text.trim().startsWith('/') ? '' : text.trim() // a path from the root is only completed
  const found = useFound(wanted)
  const first = named.data ?? []
  const hits = [...first, ...found.rows.filter(node => !first.some(hit => hit.screen === 'tree' && hit.name === node.name))]
  const problem = named.problem ?? found.problem
  const loading = named.loading || (at >= first.length && found.text !== wanted)

  function leave(/** @type {Hit | null} */ to) {
    if (to) go(to.screen, to.name)
    setText('')
    document.querySelector('main')?.focus()
  }
  useLayoutEffect(() => {
    if (!entered || loading || (found.more && !hits[at])) return
    setEntered(false)
    if (hits[at]) leave(hits[at])
    else if (text.startsWith('/')) leave({ screen: 'tree', name: text.trim(), label: '' })
  })
  function onInput(/** @type {Typing} */ e) {
    setText(e.currentTarget.value)
    setAt(0)
    setEntered(false)
  }
  function onKeyDown(/** @type {KeyboardEvent} */ e) {
    if (e.key === 'Enter') setEntered(true)
    else if (e.key === 'Escape') leave(null)
    else if (e.key === 'ArrowDown') setAt((at + 1) % hits.length || 0)
    else if (e.key === 'ArrowUp') setAt((at + hits.length - 1) % hits.length || 0)
    else return
    e.preventDefault()
  }

  return html`
    <div class="search" role="search">
      <input id="search" class="input" placeholder="Search" title="A node, lock, queue, job or session" autocomplete="off" spellcheck=${false}
        role="combobox" aria-label="Search" aria-controls="hits" aria-expanded=${hits.length > 0} aria-activedescendant=${hits[at] && `hit-${at}`}
        value=${text} onInput=${onInput} onKeyDown=${onKeyDown} onBlur=${() => setText('')} />
      <kbd aria-hidden="true">/</kbd>
      <div class="hits" id="hits" role="listbox" aria-label="Results" hidden=${!hits.length} onMouseDown=${(/** @type {Event} */ e) => e.preventDefault()}>
        ${hits.map((hit, i) => html`<div id="hit-${i}" role="option" aria-selected=${i === at} onClick=${() => leave(hit)}>
          <${Name} text=${hit.name} /><span class="note cut">${hit.label}</span>
        </div>`)}
      </div>
      ${text.trim() && !loading && !hits.length && html`<p class="hits dim" role="status">
        ${problem ? sentence(problem.detail) : found.more ? `Searching… nothing among the first ${count(found.searched)} nodes.` : 'Nothing found.'}
      </p>`}
    </div>`
}
