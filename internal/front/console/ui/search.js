import { html, useLayoutEffect, useState } from './shared/preact.js'
import { sentence } from './format.js'
import { useLive, view } from './live.js'
import { Name } from './parts.js'
import { go } from './route.js'

/** The search field of the top bar. */
export function Search() {
  const [text, setText] = useState('')
  const [at, setAt] = useState(0)
  const [entered, setEntered] = useState(false) // Enter waits for the hits of the whole text
  /** @type {Live<Hit[]> & {loading: boolean}} */
  const { data: hits = [], problem, loading } = useLive(text.trim() && view('search', { filter: text }))

  function leave(/** @type {Hit | null} */ to) {
    if (to) go(to.screen, to.name)
    setText('')
    document.querySelector('main')?.focus()
  }
  useLayoutEffect(() => {
    if (!entered || loading) return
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
      <input id="search" class="input" placeholder="Path, lock, session, service" autocomplete="off" spellcheck=${false}
        role="combobox" aria-label="Search" aria-controls="hits" aria-expanded=${hits.length > 0} aria-activedescendant=${hits[at] && `hit-${at}`}
        value=${text} onInput=${onInput} onKeyDown=${onKeyDown} onBlur=${() => setText('')} />
      <kbd aria-hidden="true">/</kbd>
      <div class="hits" id="hits" role="listbox" aria-label="Results" hidden=${!hits.length} onMouseDown=${(/** @type {Event} */ e) => e.preventDefault()}>
        ${hits.map((hit, i) => html`<div id="hit-${i}" role="option" aria-selected=${i === at} onClick=${() => leave(hit)}>
          <${Name} text=${hit.name} /><span class="note cut">${hit.label}</span>
        </div>`)}
      </div>
      ${text.trim() && !loading && !hits.length && html`<p class="hits dim" role="status">
        ${problem ? sentence(problem.detail) : 'Nothing found. To find a node, type its path from the root.'}
      </p>`}
    </div>`
}
