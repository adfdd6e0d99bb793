// The paths at which rules give the user rights. They are the way on for an account that may not read the root.
import { html } from './shared/preact.js'
import { count } from './format.js'
import { follow, view } from './live.js'
import { href } from './route.js'
import { Store } from './store.js'

export const permissions = Object.entries({ r: 'Read', w: 'Write', c: 'Create', d: 'Delete', a: 'Administer' })

export const inWords = (perms = '') =>
  perms.length === permissions.length ? 'Everything' : permissions.filter(([letter]) => perms.includes(letter)).map(([, word]) => word).join(', ')

/** @type {Page<Place>} */
const none = { rows: [], offset: 0, total: 0, hidden: 0 }
export const places = new Store(none)
follow(() => view('places', { limit: 200 }), ({ data }) => places.set(data ?? none), 10_000)

/** Returns the name of the child of dir that leads to path; "" if path isn't below dir. */
export function towards(dir = '', path = '') {
  const prefix = dir.replace(/\/?$/, '/')
  return path.startsWith(prefix) ? path.slice(prefix.length).split('/')[0] : ''
}

/** Returns the names of the children of dir that lead to a place. */
export const waysFrom = (dir = '') => places.value.rows.map(p => towards(dir, p.path)).filter(Boolean)

/** Lists the places as links to a screen. */
export function Places({ screen = 'tree' }) {
  const { rows, total } = places.use()
  return total > 0 && html`<section class="places" aria-label="Your paths">
    <div class="section"><h2>What you may use</h2><span class="note">Each path with the nodes below it, unless a nearer rule or an ACL refuses you</span></div>
    <dl class="facts">${rows.map(p => html`<div>
      <dt class="m"><a href=${p.prefix ? href('tree', p.path.replace(/\/[^/]*$/, '')) : href(screen, p.path)}><bdi>${p.path}</bdi>${p.prefix && '…'}</a></dt>
      <dd>${inWords(p.perms)}${p.prefix && ' (all names with this prefix)'}</dd>
    </div>`)}</dl>
    ${total > rows.length && html`<p class="note pager">The first ${rows.length} of ${count(total)}</p>`}
  </section>`
}
