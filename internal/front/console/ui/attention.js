// What is wrong with applications, as opposed to members: in the top bar, in the navigation and on the first screen.
import { html } from './shared/preact.js'
import { count, plural } from './format.js'
import { useLive, view } from './live.js'
import { Age, Finding, Flag } from './parts.js'
import { href } from './route.js'
import { Store } from './store.js'

/** The user has seen the services that were gone by this time. */
const dismissed = new Store(Number(localStorage.getItem('dismissed')) || 0)
dismissed.listeners.add(time => localStorage.setItem('dismissed', String(time)))

/** @type {() => Attention} */
export const useAttention = () => useLive(view('attention', { limit: 5, dismissed: dismissed.use() }), 3000).data ?? {}

/** @type {(of: Page<Concern>) => Severity} */
const severity = of => (of.rows.some(c => ['empty', 'critical', 'deadlock'].includes(c.kind)) ? 'bad' : 'warn')

/** Returns a text such as "1 queue, 2 services"; "" if all is well. */
export const summary = (/** @type {Attention} */ all) =>
  Object.entries(all).flatMap(([screen, of]) => (of.total ? plural(of.total, screen.slice(0, -1)) : [])).join(', ')

/** @param {{of?: Page<Concern>}} props */
export const Badge = ({ of }) => of?.total ? html`<${Flag} kind=${severity(of)}>${count(of.total)}<//>` : null

/** @type {Record<string, (c: Concern) => Content>} */
const texts = {
  empty: c => (c.since ? html`lost its last instance <${Age} since=${c.since} /> ago` : 'has no instance'),
  critical: c => `has ${plural(c.count, 'instance')}, ${c.count === 1 ? 'which is' : 'all'} critical`,
  failed: c => `has ${plural(c.count, 'failed item')}`,
  full: c => `is at or near its limit, with ${plural(c.count, 'item')}`,
}

/** @param {{screen: string, of?: Page<Concern>, one: string, many: string}} props */
function Concerns({ screen, of, one, many }) {
  if (!of?.total) return null
  const gone = Math.max(0, ...of.rows.map(c => +new Date(c.since ?? 0)))
  return html`<${Finding} kind=${severity(of)} title=${of.total === 1 ? one : `${count(of.total)} ${many}`}>
    ${of.rows.map(c => html`<p class="dim"><a href=${href(screen, c.name)}><bdi>${c.name}</bdi></a> ${texts[c.kind](c)}.</p>`)}
    ${of.total > of.rows.length && html`<p><a href=${href(screen)}>${count(of.total - of.rows.length)} more</a></p>`}
    ${gone > 0 && html`<p class="note">Stopped on purpose? <button class="link" onClick=${() => dismissed.set(gone)}>Dismiss lost services</button></p>`}
  <//>`
}

/**
 * Locks have findings of their own, with repairs.
 * @param {{attention: Attention}} props
 */
export const ApplicationFindings = ({ attention }) => html`<div class="concerns">
  <${Concerns} screen="services" of=${attention.services} one="A service is down" many="services are down" />
  <${Concerns} screen="queues" of=${attention.queues} one="A queue needs attention" many="queues need attention" />
</div>`
