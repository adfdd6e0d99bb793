// What the user has typed and not saved. It is kept outside of the components, so that it outlasts
// new data, a filter, an outage, and a visit to another screen.
import { asText, editable } from '../../data.js'
import { Store } from '../../store.js'
import { addDrafts } from '../../unsaved.js'
import { valueOf } from './commit.js'

/**
 * @typedef {object} Edit
 * @property {string | null} from the value that the user has seen; a save replaces no other one
 * @property {string | null | undefined} to null deletes the key; undefined while the text is invalid
 * @property {string} text of the text area
 * @property {ReturnType<typeof editable>} form
 */

/**
 * @typedef {object} Draft
 * @property {Map<string, Edit>} edits by key
 * @property {string} open the key whose editor is shown
 * @property {string} newKey
 * @property {string} comment
 */

/** @type {Draft} */
const empty = { edits: new Map(), open: '', newKey: '', comment: '' }
const drafts = new Store(/** @type {Map<string, Draft>} */ (new Map()))

addDrafts({
  list: () => [...drafts.value].flatMap(([app, { edits }]) => [...edits]
    .filter(([, edit]) => edit.to !== edit.from)
    .map(([key, { to, text }]) => (to === null ? { name: `${app}: delete`, text: key } : { name: `${app}: ${key}`, text: to ?? text }))),
  clear: () => drafts.set(new Map()),
})

export const draftOf = (app = '') => drafts.value.get(app) ?? empty
export const useDraft = (app = '') => drafts.use().get(app) ?? empty
export const isUnsaved = (app = '') => [...draftOf(app).edits.values()].some(e => e.to !== e.from)
export const unsavedApps = () => [...drafts.value.keys()].filter(isUnsaved)

/** @type {(app: string, fields: Partial<Draft>) => void} */
export const update = (app, fields) =>
  drafts.set(new Map(drafts.value).set(app, { ...draftOf(app), ...fields }))

export const discard = (app = '') => update(app, empty)

/** @type {(app: string, key: string, edit: Edit) => void} */
export const setEdit = (app, key, edit) =>
  update(app, { edits: new Map(draftOf(app).edits).set(key, edit) })

/** @type {(app: string, isDropped: (key: string, edit: Edit) => boolean) => void} */
export function dropEdits(app, isDropped) {
  const { edits, open } = draftOf(app)
  const kept = new Map([...edits].filter(([key, edit]) => !isDropped(key, edit)))
  if (kept.size < edits.size) update(app, { edits: kept, open: kept.has(open) ? open : '' })
}

/** @type {(from: string | null) => Edit} */
export function newEdit(from) {
  const form = editable({ data: from })
  return { from, to: from ?? '', text: form.text, form }
}

/** @type {(edit: Edit, text: string) => Edit} */
export const withText = (edit, text) =>
  ({ ...edit, text, to: asText(edit.form.encode(text)) ?? undefined })

/** @type {(app: string, key: string, value: string | null) => void} */
export function openEditor(app, key, value) {
  const edit = draftOf(app).edits.get(key)
  if (!edit || edit.to === null) setEdit(app, key, newEdit(value))
  update(app, { open: key })
}

/**
 * Returns what an edit does to the current value. It does nothing if that is the wanted one, as
 * after a save whose answer was lost.
 * @param {Edit | undefined} edit
 * @param {string | null} current
 */
export function effectOf(edit, current) {
  if (!edit || edit.to === edit.from || edit.to === current) return ''
  if (edit.to === undefined) return 'invalid'
  if (edit.from !== current) return 'conflict'
  return edit.to === null ? 'deleted' : current === null ? 'added' : 'changed'
}

/**
 * Returns the changes that can be saved, and the keys that the user must look at first.
 * @type {(draft: Draft, config: Config) => {changes: Difference[], blocked: string[]}}
 */
export function pending({ edits }, config) {
  const changes = []
  const blocked = []
  for (const [key, edit] of [...edits].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const effect = effectOf(edit, valueOf(config, key))
    if (edit.to === undefined || effect === 'conflict') blocked.push(key)
    else if (effect) changes.push({ key, from: edit.from, to: edit.to })
  }
  return { changes, blocked }
}
