import { html, useLayoutEffect, useState } from './shared/preact.js'
import { count, sentence } from './format.js'
import { sleep, useLive, view } from './live.js'
import { Name } from './parts.js'
import { go } from './route.js'
import { send } from './socket.js'

const [few, many] = [8, 100] // hits of each kind, at first and after "Show more"

/** @typedef {{text: string, rows: Hit[], searched: number, searching?: boolean, problem?: Problem}} Found */

/**
 * Finds nodes by name. Each request searches a part of the tree, and the member then rests for as long as that took.
 * It finds one node beyond the limit, which shows that there are more.
 * @type {(text: string, limit: number) => Found}
 */
function useFound(text, limit) {
  const [found, setFound] = useState(/** @type {Found} */ ({ text, rows: [], searched: 0 }))
  useLayoutEffect(() => {
    let [stopped, all] = [false, /** @type {Found} */ ({ text, rows: [], searched: 0 })]
    async function search(rest = 150, position = {}) {
      await sleep(rest)
      if (stopped) return
      const start = performance.now()
      /** @type {Live<Found & {next?: Record<string, string>}>} */
      const { data, problem } = await send({ url: view('find', { filter: text, limit: limit + 1 - all.rows.length, ...position }) })
      if (stopped) return
      setFound((all = { text, rows: [...all.rows, ...(data?.rows ?? [])], searched: all.searched + (data?.searched ?? 0), searching: !!data?.next, problem }))
      if (data?.next) search(performance.now() - start, data.next)
    }
    if (text) search()
    else setFound(all)
    return () => void (stopped = true)
  }, [text, limit])
  return found
}

/** The search field of the top bar. */
export function Search() {
  const [text, setText] = useState('')
  const [at, setAt] = useState(0)
  const [entered, setEntered] = useState(false) // Enter waits for the hits of the whole text
  const [limit, setLimit] = useState(few)
  /** @type {Live<{rows: Hit[], more: boolean, partial?: string[]}> & {loading: boolean}} */
  const named = useLive(text.trim() && view('search', { filter: text, limit }))
  const wanted = text.trim().startsWith('/') ? '' : text.trim() // a path from the root is only completed
  const found = useFound(wanted, limit)
  const first = named.data?.rows ?? []
  const hits = [...first, ...found.rows.slice(0, limit).filter(node => !first.some(hit => hit.screen === 'tree' && hit.name === node.name))]
  const more = named.data?.more || found.rows.length > limit
  const options = hits.length + (more && limit === few ? 1 : 0) // the last one shows more
  const problem = named.problem ?? found.problem
  const loading = named.loading || (at >= first.length && found.text !== wanted)

  function leave(/** @type {Hit | null} */ to) {
    if (to) go(to.screen, to.name)
    setText('')
    document.querySelector('main')?.focus()
  }
  useLayoutEffect(() => {
    if (!entered || loading || (found.searching && at >= options)) return
    setEntered(false)
    if (hits[at]) leave(hits[at])
    else if (at < options) setLimit(many)
    else if (text.startsWith('/')) leave({ screen: 'tree', name: text.trim(), label: '' })
  })
  useLayoutEffect(() => document.getElementById(`hit-${at}`)?.scrollIntoView({ block: 'nearest' }), [at, text])

  /** Says what the hits leave out. */
  function remark() {
    if (!text.trim() || loading) return ''
    if (problem) return sentence(problem.detail)
    if (found.searching) return `Searching… ${hits.length ? 'so far' : 'nothing among'} the first ${count(found.searched)} nodes.`
    if (more && limit === many) return 'There are more. Type more of the name.'
    if (named.data?.partial) return `Not all ${named.data.partial.join(' and ')} were searched. Their screens have a filter.`
    return hits.length ? '' : 'Nothing found.'
  }
  function onInput(/** @type {Typing} */ e) {
    setText(e.currentTarget.value)
    setAt(0)
    setLimit(few)
    setEntered(false)
  }
  function onKeyDown(/** @type {KeyboardEvent} */ e) {
    if (e.key === 'Enter') setEntered(true)
    else if (e.key === 'Escape') leave(null)
    else if (e.key === 'ArrowDown') setAt((at + 1) % options || 0)
    else if (e.key === 'ArrowUp') setAt((at + options - 1) % options || 0)
    else return
    e.preventDefault()
  }

  return html`
    <div class="search" role="search">
      <input id="search" class="input" placeholder="Search" title="A node, lock, queue, job or session" autocomplete="off" spellcheck=${false}
        role="combobox" aria-label="Search" aria-controls="hits" aria-expanded=${hits.length > 0} aria-activedescendant=${at < options ? `hit-${at}` : null}
        value=${text} onInput=${onInput} onKeyDown=${onKeyDown} onBlur=${() => setText('')} />
      <kbd aria-hidden="true">/</kbd>
      <div class="hits" hidden=${!hits.length && !remark()} onMouseDown=${(/** @type {Event} */ e) => e.preventDefault()}>
        <div id="hits" role="listbox" aria-label="Results" hidden=${!hits.length}>
          ${hits.map((hit, i) => html`<div id="hit-${i}" role="option" aria-selected=${i === at} onClick=${() => leave(hit)}>
            <${Name} text=${hit.name} /><span class="note cut">${hit.label}</span>
          </div>`)}
          ${options > hits.length && html`<div id="hit-${hits.length}" role="option" aria-selected=${at === hits.length} onClick=${() => setLimit(many)}>
            <b>Show more</b>
          </div>`}
        </div>
        ${remark() && html`<p class="dim" role="status">${remark()}</p>`}
      </div>
    </div>`
}
