// The keys of a configuration with their values, a filter, and a field for a new key.
/** @import { Draft } from './draft.js' */
import { html } from '../../shared/preact.js'
import { count, plural } from '../../format.js'
import { Empty, Filter } from '../../parts.js'
import { href } from '../../route.js'
import { valueOf } from './commit.js'
import { openEditor, update } from './draft.js'
import { Row } from './row.js'
import { SaveBar } from './save.js'

/** @param {{config: Config, text: string}} props */
function NewKey({ config, text }) {
  function submit(/** @type {Event} */ e) {
    e.preventDefault()
    const key = text.trim()
    openEditor(config.app, key, valueOf(config, key))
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
  const { app, may_write: mayWrite, may_delete: mayDelete } = config
  const all = [...new Set([...Object.keys(config.values), ...draft.edits.keys()])].sort()

  // The filter never hides an edit, because a save includes it.
  const wanted = filter.trim().toLowerCase()
  const matches = (key = '') => `${key}\n${valueOf(config, key)}`.toLowerCase().includes(wanted)
  const shown = all.filter(key => draft.edits.has(key) || matches(key))

  return html`
    <div class="tools">
      <${Filter} label="Filter keys and values" value=${filter} onInput=${onFilter} />
      <span class="note">${wanted && `${count(shown.length)} of `}${plural(all.length, 'key')}</span>
      ${mayWrite
        ? html`<${NewKey} config=${config} text=${draft.newKey} />`
        : html`<a class="right" href=${href('access', `/config/${app}`)}>You may only read</a>`}
    </div>
    ${shown.length
      ? html`<ul class="box values" aria-label="Values">
          ${shown.map(key => html`<${Row} key=${key} name=${key} value=${valueOf(config, key)}
            edit=${draft.edits.get(key)} open=${key === draft.open} ...${{ app, mayWrite, mayDelete }} />`)}
        </ul>`
      : html`<${Empty} title=${all.length ? 'Nothing matches the filter' : 'This application has no values'} />`}
    ${mayWrite && html`<${SaveBar} config=${config} draft=${draft} />`}`
}
