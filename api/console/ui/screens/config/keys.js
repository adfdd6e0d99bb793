// The keys of a configuration with their values, a filter, and a field for a new key.
/** @import { Draft } from './draft.js' */
import { html, useState } from '../../shared/preact.js'
import { announce } from '../../dialogs.js'
import { count, plural } from '../../format.js'
import { Empty, Filter } from '../../parts.js'
import { href } from '../../route.js'
import { valueOf } from './commit.js'
import { openEditor, update } from './draft.js'
import { Row } from './row.js'
import { SaveBar } from './save.js'

const firstRows = 400

/** @param {{config: Config, text: string, onFilter: (text: string) => void}} props */
function NewKey({ config, text, onFilter }) {
  function submit(/** @type {Event} */ e) {
    e.preventDefault()
    const key = text.trim()
    if (config.left_out?.includes(key)) return announce(`${key} exists already, but is no value`)
    if (valueOf(config, key) !== null) {
      onFilter(key)
      return announce(`${key} exists already`)
    }

    openEditor(config.app, key, null)
    update(config.app, { newKey: '' })
  }

  return html`<form class="path-form right" onSubmit=${submit}>
    <input class="input" name="key" aria-label="New key" placeholder="New key" autocomplete="off"
      spellcheck=${false} required maxlength="255" pattern=${/\s*[^\s.\/][^\/]*/.source}
      title="A key has no slash, and doesn’t begin with a dot" value=${text}
      onInput=${(/** @type {Typing} */ e) => update(config.app, { newKey: e.currentTarget.value })} />
    <button class="btn">Add</button>
  </form>`
}

/** @param {{config: Config, draft: Draft, filter: string, onFilter: (text: string) => void}} props */
export function Keys({ config, draft, filter, onFilter }) {
  const [limit, setLimit] = useState(firstRows)
  const { app, may_write: mayWrite, may_delete: mayDelete } = config
  const all = [...new Set([...Object.keys(config.values), ...draft.edits.keys()])].sort()

  // The filter never hides an edit, because a save includes it.
  const wanted = filter.trim().toLowerCase()
  const matches = (key = '') => `${key}\n${valueOf(config, key)}`.toLowerCase().includes(wanted)
  const found = all.filter(key => draft.edits.has(key) || matches(key))
  const shown = found.filter((key, i) => i < limit || draft.edits.has(key))

  return html`
    <div class="tools">
      <${Filter} label="Filter keys and values" value=${filter} onInput=${onFilter} />
      <span class="note">${wanted && `${count(found.length)} of `}${plural(all.length, 'key')}</span>
      ${mayWrite
        ? config.may_add && html`<${NewKey} config=${config} text=${draft.newKey} onFilter=${onFilter} />`
        : html`<a class="right" href=${href('access', `/config/${app}`)}>You may only read</a>`}
    </div>
    ${shown.length
      ? html`<ul class="box values" aria-label="Values">
          ${shown.map(key => html`<${Row} key=${key} name=${key} value=${valueOf(config, key)}
            edit=${draft.edits.get(key)} open=${key === draft.open} ...${{ app, mayWrite, mayDelete }} />`)}
        </ul>`
      : html`<${Empty} title=${all.length ? 'Nothing matches the filter' : 'This application has no values'} />`}
    ${shown.length < found.length && html`
      <p class="pager"><button class="btn" onClick=${() => setLimit(3 * limit)}>Show more keys</button></p>`}
    ${mayWrite && html`<${SaveBar} config=${config} draft=${draft} />`}`
}
