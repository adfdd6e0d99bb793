// What is wrong with applications, as opposed to members: in the top bar, in the navigation and on the first screen.
import { html } from './shared/preact.js'
import { coord } from './cli.js'
import { count, plural } from './format.js'
import { stored } from './home.js'
import { follow, isRefusal, refresh, view } from './live.js'
import { Age, Flag } from './parts.js'
import { href } from './route.js'
import { authorization } from './socket.js'
import { Store } from './store.js'
import { Warning } from './warning.js'

/** The losses that the user has seen, the latest first; see view/attention.go. */
const dismissed = stored(localStorage, 'dismissed')
dismissed.listeners.add(refresh)
const maxDismissed = 100 // each request has them all

/** @type {(word: string) => void} */
const dismiss = word => dismissed.set([word, ...dismissed.value.split(' ')].slice(0, maxDismissed).join(' '))

export const attention = new Store(/** @type {Attention} */ ({}))
authorization.listeners.add(() => attention.set({}))

/** A check that has failed isn't a complete one. */
const failed = { applications: { rows: [], more: 0, total: 0, partial: true } }
follow(() => view('attention', { limit: 5, dismissed: dismissed.value }),
  ({ data, problem }) => attention.set(data ?? (isRefusal(problem) ? {} : failed)), 3000)

/** @type {(all: Concern[]) => Severity} */
const severity = all => (all.some(c => ['empty', 'critical', 'deadlock'].includes(c.kind)) ? 'bad' : 'warn')

/** Returns a text such as "1 queue, 2 services"; "" if all is well. */
export const summary = (/** @type {Attention} */ all) =>
  Object.entries(all).flatMap(([screen, of]) => (of.total ? plural(of.total, screen.slice(0, -1)) : [])).join(', ')

/** @param {{of?: Concerns}} props */
export const Badge = ({ of }) => of?.total ? html`<${Flag} kind=${severity(of.rows)}>${count(of.total)}<//>` : null

/** Returns a text such as "jobs and queues" for what a bound has kept from a complete check. */
export const unchecked = (/** @type {Attention} */ all) => Object.keys(all).filter(screen => all[screen].partial).join(' and ')

const age = (/** @type {Concern} */ c) => html`<${Age} since=${c.since} />`

/** @type {(screen: string, name: string) => Content} */
const link = (screen, name) => html`<a href=${href(screen, name)}><bdi>${name}</bdi></a>`

const maxWaits = 10

/** @param {Wait[]} waits */
const cycle = waits => html`${waits.slice(0, maxWaits).map((w, i) => html`${i > 0 && '. '}<bdi>${w.owner}</bdi> waits for ${link('locks', w.lock)}`)}${
  waits.length > maxWaits && `, and so on for ${plural(waits.length - maxWaits, 'more client')}`}`

/**
 * For each kind, the most urgent first: what is wrong, what its command does, and the command.
 * @type {Record<string, (c: Concern) => [Content, string, string]>}
 */
const kinds = {
  deadlock: c => [cycle(c.cycle ?? []), 'Break one of the locks', coord.breakLock(c.name, c.token)],
  wait: c => [
    html`has ${count(c.count)} waiting, for up to ${age(c)}${c.held && html`. It has been held for <${Age} since=${c.held} />`}`,
    c.token ? 'If the holder hangs, break the lock' : 'Show who holds it', c.token ? coord.breakLock(c.name, c.token) : coord.showLock(c.name),
  ],

  empty: c => [c.since ? html`lost its last instance ${age(c)} ago` : 'has no instance', 'List the services', coord.services()],
  critical: c => [`has ${plural(c.count, 'instance')}, ${c.count === 1 ? 'which is' : 'all'} critical`, 'Show why', coord.showService(c.name)],

  taken: c => [
    c.count === 1 ? html`has an item that was taken ${age(c)} ago` : html`has ${count(c.count)} items that were taken up to ${age(c)} ago`,
    `If its worker hangs, fail the ${c.count === 1 ? 'item' : 'oldest'}`, coord.failItem(c.name, c.detail, c.token),
  ],
  backlog: c => [html`has ${plural(c.count, 'waiting item')}; the oldest was pushed ${age(c)} ago`, 'See whether a worker takes items', coord.showQueue(c.name)],
  failed: c => [`has ${plural(c.count, 'failed item')}`, 'Show why', coord.failedItems(c.name)],
  full: c => [`is at or near its limit, with ${plural(c.count, 'item')}`, 'Show its limits', coord.queueLimits(c.name)],
  prefix: c => [html`is the largest with the prefix <bdi>${c.detail}</bdi>, whose quota is full or nearly full`, 'List the quotas', coord.quotas()],

  overdue: c => [html`is overdue: its run began ${age(c)} ago, and later starts are skipped`, 'If it hangs, stop the run', coord.stopRun(c.name, c.detail)],
  damaged: c => ['can’t start, because the record of its last run is damaged', 'Delete the record', coord.deleteLastRun(c.name)],
  unfinished: () => ['didn’t finish its run of this period', 'List the jobs', coord.jobs()],
  failed_run: c => [html`failed ${age(c)} ago${c.detail && html`: <bdi>${c.detail}</bdi>`}`, 'Show who ran it', coord.lastRun(c.name)],
}

/** @type {typeof kinds[string]} */
const nearLimit = c => [c.detail, 'Unless a program leaks, an administrator can raise the limit', coord.limitAccount(c.name, c.kind, c.count)]

/** @param {{screen: string, noun: string, of?: Concerns}} props */
function Warnings({ screen, noun, of }) {
  if (!of?.total) return null
  const order = Object.keys(kinds)
  const rows = of.rows.toSorted((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind))
  const lossOf = (/** @type {Concern} */ c) => (c.kind === 'empty' ? +new Date(c.since ?? 0) : 0)
  const losses = rows.map(lossOf).filter(Boolean)

  function warning(/** @type {Concern} */ c) {
    const [text, advice, command] = screen === 'accounts' ? nearLimit(c) : kinds[c.kind](c)
    return html`<${Warning} key=${c.kind + c.name + (c.cycle?.[0].owner ?? '')} kind=${severity([c])} steps=${[{ advice, command }]}
      text=${c.cycle ? html`<b>Deadlock:</b> ${text}.` : html`${noun} ${link(screen, c.name)} ${text}.`}>
      ${lossOf(c) > 0 && html`<p class="note">
        Stopped on purpose? <button class="link" onClick=${() => dismiss(`${lossOf(c)}/${c.name}`)}>Dismiss this warning</button>
        ${losses.length > 1 && html` or <button class="link" onClick=${() => dismiss(String(Math.max(...losses)))}>those of all lost services</button>`}
      </p>`}
    <//>`
  }

  return html`${rows.map(warning)}
    ${of.more > 0 && html`<${Warning} kind="warn" text=${html`<a href=${href(screen)}>${count(of.more)} more among the ${screen}</a>`} />`}`
}

/** @param {{names: string}} props */
const Unchecked = ({ names }) => names && html`<${Warning} kind="warn" text="Not all ${names} were checked.">
  <p class="dim">${names in failed ? 'The member couldn’t make this check, so some may need attention.'
    : 'There are too many for this check, or some couldn’t be read, so more may need attention. Their screens have a filter.'}</p>
<//>`

export function LockWarnings() {
  const { locks } = attention.use()
  return html`<${Warnings} screen="locks" noun="Lock" of=${locks} /><${Unchecked} names=${locks?.partial ? 'locks' : ''} />`
}

export function ApplicationWarnings() {
  const all = attention.use()
  return html`
    <${Warnings} screen="locks" noun="Lock" of=${all.locks} />
    <${Warnings} screen="services" noun="Service" of=${all.services} />
    <${Warnings} screen="jobs" noun="Job" of=${all.jobs} />
    <${Warnings} screen="queues" noun="Queue" of=${all.queues} />
    <${Warnings} screen="accounts" noun="Account" of=${all.accounts} />
    <${Unchecked} names=${unchecked(all)} />`
}
