// What the user has typed into any editor, and not saved.
import { authorization } from './socket.js'
import { Store } from './store.js'

/** @typedef {{list: () => {name: string, text: string}[], clear: () => void}} Drafts */

/** @type {Drafts[]} */
const editors = []

export const addDrafts = (/** @type {Drafts} */ drafts) => void editors.push(drafts)
export const unsaved = () => editors.flatMap(drafts => drafts.list())

/** The number of unsaved changes that the last sign-out has discarded. */
export const discarded = new Store(0)

// A sign-out drops the drafts, because the next user may lack the right to read their values.
authorization.listeners.add(header => {
  discarded.set(header ? 0 : unsaved().length)
  if (!header) editors.forEach(drafts => drafts.clear())
})

addEventListener('beforeunload', e => void (unsaved().length && e.preventDefault()))
