// One key of a configuration: its value, its editor, and a conflict with somebody else's change.
/** @import { Edit } from './draft.js' */
import { html, useLayoutEffect, useMemo, useRef, useState } from '../../shared/preact.js'
import { Differences } from '../../difference.js'
import { plural } from '../../format.js'
import { Flag } from '../../parts.js'
import { href } from '../../route.js'
import { FormNotes } from '../editor.js'
import { dropEdits, effectOf, newEdit, openEditor, setEdit, update, withText } from './draft.js'

const previewLines = 3
const previewCharacters = 400
const maxEditorLines = 20

function Text({ text = '' }) {
  const [whole, setWhole] = useState(false)
  const lines = text.split('\n')
  const preview = lines.slice(0, previewLines).join('\n').slice(0, previewCharacters)
  const long = preview.length < text.trimEnd().length
  const extent = lines.length > previewLines ? plural(lines.length, 'line') : plural(text.length, 'character')

  return html`
    <div class="text m">${long && !whole ? preview + '…' : text}</div>
    ${!text && html`<i class="note">empty</i>`}
    ${long && html`<button class="link" aria-expanded=${whole} onClick=${() => setWhole(!whole)}>
      ${whole ? 'Show less' : `Show all ${extent}`}
    </button>`}`
}

/** @param {{app: string, name: string, edit: Edit, onClose: () => void}} props */
function Editor({ app, name, edit, onClose }) {
  const area = useRef(document.body)
  const lines = edit.text.split('\n').length
  useLayoutEffect(() => area.current.focus(), [])
  useLayoutEffect(() => void area.current.scrollIntoView({ block: 'nearest' }), [lines])

  // In a value of one line, Enter would add a line ending that is easy to overlook.
  function onKeyDown(/** @type {KeyboardEvent} */ e) {
    const ends = e.key === 'Escape' || (e.key === 'Enter' && lines === 1 && !e.shiftKey)
    if (!ends || e.isComposing) return
    e.preventDefault()
    onClose()
  }
  const onInput = (/** @type {Typing} */ e) => setEdit(app, name, withText(edit, e.currentTarget.value))

  return html`
    <textarea ref=${area} class="input m" aria-label="Value of ${name}" spellcheck=${false}
      rows=${Math.min(lines + 1, maxEditorLines)} value=${edit.text} ...${{ onInput, onKeyDown }} />
    <div class="tools">
      <span class="note wide">
        ${lines === 1 ? 'Enter: done · Shift+Enter: new line' : 'Esc: done'} · Ctrl+Enter: review
      </span>
      ${edit.form.hex && html`<span class="note">As hex, because its line endings are mixed.</span>`}
      <${FormNotes} form=${edit.form} text=${edit.text} invalid=${edit.to === undefined} versioned />
    </div>`
}

/** @param {{from: string | null, to: string | null, onKeep: () => void, onDrop: () => void}} props */
function Conflict({ from, to, onKeep, onDrop }) {
  const verb = to === null ? 'deleted' : from === null ? 'added' : 'changed'
  return html`<div class="theirs">
    <p role="alert"><${Flag} kind="warn">Somebody else has ${verb} this value<//></p>
    <${Differences} of=${[{ key: '', from, to }]} />
    <div class="tools">
      <button class="btn" onClick=${onKeep}>Keep mine</button>
      <button class="btn" onClick=${onDrop}>Take theirs</button>
      ${to !== null && html`
        <span class="note">To have both, add their change to your value, and keep that.</span>`}
    </div>
  </div>`
}

/**
 * @typedef {object} Props
 * @property {string} app
 * @property {string} name
 * @property {string | null} value in the cluster
 * @property {Edit} [edit]
 * @property {boolean} open
 * @property {boolean} mayWrite
 * @property {boolean} mayDelete
 */

/** @param {Props} props */
function Cells({ app, name, value, edit, open, mayWrite, mayDelete }) {
  const effect = effectOf(edit, value)
  const editButton = useRef(/** @type {HTMLElement | null} */ (null))

  /** The action removes the focused element, and the keyboard must not lose its place. */
  const keepingFocus = (/** @type {() => void} */ action) => () => {
    editButton.current?.focus()
    action()
  }
  const close = keepingFocus(() => update(app, { open: '' }))
  const undo = keepingFocus(() => dropEdits(app, key => key === name))
  const keep = keepingFocus(() => edit && setEdit(app, name, { ...edit, from: value }))
  const remove = () => setEdit(app, name, { ...newEdit(value), to: null })

  /** @type {(label: string, onClick: () => void, ref?: typeof editButton) => Content} */
  const button = (label, onClick, ref) => html`
    <button ref=${ref} class="link" aria-label="${label} ${name}" onClick=${onClick}>${label}</button>`

  function content() {
    if (open) return html`<${Editor} ...${{ app, name, edit }} onClose=${close} />`
    if (!edit || !effect) return html`<${Text} text=${value ?? ''} />`
    if (edit.to === undefined) return html`<${Text} text=${edit.text} />`
    return html`<${Differences} of=${[{ key: '', from: edit.from, to: edit.to }]} />`
  }

  const label = html`<bdi class="m">${name}</bdi>`
  return html`<li data-key=${name} data-effect=${effect || null}>
    <div class="key">
      ${value === null ? label : html`<a href=${href('tree', `/config/${app}/${name}`)}>${label}</a>`}
      ${effect && html`<span class="tag">${effect}</span>`}
    </div>
    <div class="actions">
      ${mayWrite && (open
        ? button('Done', close, editButton)
        : button('Edit', () => openEditor(app, name, value), editButton))}
      ${effect || open ? button('Undo', undo) : mayDelete && button('Delete', remove)}
    </div>
    <div class="value">
      ${content()}
      ${effect === 'conflict' && html`
        <${Conflict} from=${edit?.from} to=${value} onKeep=${keep} onDrop=${undo} />`}
    </div>
  </li>`
}

/** A keystroke renders only its own row, of up to 1,000. */
export const Row = (/** @type {Props} */ props) =>
  useMemo(() => html`<${Cells} ...${props} />`, Object.values(props))
