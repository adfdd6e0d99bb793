// One key of a configuration: its value, its editor, and a conflict with somebody else's change.
/** @import { Edit } from './draft.js' */
import { html, useLayoutEffect, useMemo, useRef, useState } from '../../shared/preact.js'
import { Differences } from '../../difference.js'
import { plural } from '../../format.js'
import { KeyName } from '../../parts.js'
import { href } from '../../route.js'
import { FormNotes } from '../editor.js'
import { Conflict } from './conflict.js'
import { dropEdits, effectOf, newEdit, openEditor, setEdit, update, withText } from './draft.js'

const previewLines = 3
const previewCharacters = 400
const maxEditorLines = 20

const previewOf = (text = '') => text.split('\n', previewLines).join('\n').slice(0, previewCharacters)
const isLong = (text = '') => previewOf(text).length < text.trimEnd().length

function Text({ text = '' }) {
  const [whole, setWhole] = useState(false)
  const lines = text.split('\n')
  const long = isLong(text)
  const extent = lines.length > previewLines ? plural(lines.length, 'line') : plural(text.length, 'character')

  return html`
    <div class="text m ${long && whole ? 'long' : ''}">${long && !whole ? previewOf(text) + '…' : text}</div>
    ${!text && html`<i class="note">empty</i>`}
    ${long && html`<button class="link" aria-expanded=${whole} onClick=${() => setWhole(!whole)}>
      ${whole ? 'Show less' : `Show all ${extent}`}
    </button>`}`
}

/** @param {{app: string, name: string, edit: Edit, onClose: () => void}} props */
function Editor({ app, name, edit, onClose }) {
  const area = useRef(/** @type {HTMLTextAreaElement | null} */ (null))
  const lines = edit.text.split('\n').length
  const long = isLong(edit.text)
  useLayoutEffect(() => {
    if (long) area.current?.setSelectionRange(0, 0) // or the focus would scroll to the end
    area.current?.focus()
  }, [])
  useLayoutEffect(() => void area.current?.scrollIntoView({ block: 'nearest' }), [lines])

  // In a value of one line, Enter would add a line ending that is easy to overlook.
  function onKeyDown(/** @type {KeyboardEvent} */ e) {
    const ends = e.key === 'Escape' || (e.key === 'Enter' && lines === 1 && !e.shiftKey)
    if (!ends || e.isComposing) return
    e.preventDefault()
    onClose()
  }
  const onInput = (/** @type {Typing} */ e) => setEdit(app, name, withText(edit, e.currentTarget.value))

  return html`
    <textarea ref=${area} class="input m ${long ? 'long' : ''}" aria-label="Value of ${name}" spellcheck=${false}
      rows=${Math.min(lines + 1, maxEditorLines)} value=${edit.text} ...${{ onInput, onKeyDown }} />
    <div class="tools">
      <span class="note wide">
        ${lines === 1 ? 'Enter: done · Shift+Enter: new line' : 'Esc: done'} · Ctrl+Enter: review
      </span>
      ${edit.form.hex && html`<span class="note">As hex, because its line endings are mixed.</span>`}
      <${FormNotes} form=${edit.form} text=${edit.text} invalid=${edit.to === undefined} versioned />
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

  const label = html`<${KeyName} text=${name} />`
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
        <${Conflict} key=${value} ...${{ app, name }} from=${edit?.from} to=${value} onKeep=${keep} onDrop=${undo} />`}
    </div>
  </li>`
}

/** A keystroke renders only its own row, of up to 1,000. */
export const Row = (/** @type {Props} */ props) =>
  useMemo(() => html`<${Cells} ...${props} />`, Object.values(props))
