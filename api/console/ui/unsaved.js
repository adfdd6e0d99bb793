// What the user has typed into any editor, and not saved.
import { signedOut } from './live.js'
import { authorization } from './socket.js'
import { Store } from './store.js'

/** @typedef {{name: string, text: string}} Change */
/** @typedef {{list: () => Change[], clear: () => void}} Drafts */

/** @type {Drafts[]} */
const editors = []

export const addDrafts = (/** @type {Drafts} */ drafts) => void editors.push(drafts)
export const unsaved = () => editors.flatMap(drafts => drafts.list())

/** The changes that a refused token has taken out of the editors, and why it was refused. */
export const discarded = new Store({ changes: /** @type {Change[]} */ ([]), reason: '' })
export const forgetDiscarded = () => discarded.set({ changes: [], reason: '' })

// A sign-out drops the drafts, because the next user may lack the right to read their values. A user
// who hasn't chosen to sign out is probably still there, and may copy them until somebody signs in.
authorization.listeners.add(header => {
  if (!header && signedOut.value) discarded.set({ changes: unsaved(), reason: signedOut.value })
  else forgetDiscarded()

  if (!header) editors.forEach(drafts => drafts.clear())
})

addEventListener('beforeunload', e => void ((unsaved().length || discarded.value.changes.length) && e.preventDefault()))
