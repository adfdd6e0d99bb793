import { html, useState } from '../shared/preact.js'
import { LockWarnings } from '../attention.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { count, date } from '../format.js'
import { clock, useLive, view } from '../live.js'
import { Action, Age, Flag, Missing, Name } from '../parts.js'
import { useMayForce } from '../rights.js'
import { DetailsHead, ListScreen } from '../table.js'
import { History, Holder, WaitQueue } from './contest.js'

const longWait = 5 * 60_000 // as in view/attention.go
const longHold = 3600_000 // as there
const urlOf = (name = '') => '/v1/locks/' + encodeURIComponent(name)
const older = (/** @type {Page<Party>} */ { rows }, age = 0) => clock.value - Date.parse(rows[0]?.since) > age
const heldLong = (/** @type {Contest} */ lock) => !lock.slots && older(lock.holders, longHold)
const waitsLong = (/** @type {Contest} */ lock) => older(lock.waiters, longWait) || (lock.waiters.total > 0 && heldLong(lock))
const tokenOf = (/** @type {Contest} */ lock) => lock.holders.rows[0]?.token ?? lock.delayed?.token ?? lock.kept_after

/** @type {(name: string, token: string) => Command} */
const breaking = (name, token) => ({
  title: 'Break this lock', method: 'DELETE', url: `${urlOf(name)}?force&token=${token}`,
  coord: coord.breakLock(name, token),
  go: golang`err := lock.Break(ctx, client, ${name}, ${BigInt(token)}, "your name")`,
})

function Break({ name = '', token = '', owner = '' }) {
  const confirm = () => ask({
    title: `Break ${name}?`,
    text: html`${owner && html`<bdi>${owner}</bdi> has to stop. `}The next waiter gets the lock, and writes with the fencing token ${token} are refused. Work that isn’t fenced may go on until the holder notices.`,
    retype: name, button: 'Break the lock', done: 'Lock broken', command: breaking(name, token),
    outdated: 'That holder no longer has the lock',
  })
  return html`<${Action} kind="danger" onClick=${confirm}>Break…<//>`
}

function Details({ name = '' }) {
  const [offset, setOffset] = useState(0)
  /** @type {Live<Contest>} */
  const { data: lock, problem } = useLive(view('lock', { name, offset }))
  const [mayBreak, readOnly] = useMayForce('/locks', name)
  const token = lock && tokenOf(lock)
  useCommands(
    { title: 'Show this lock', url: urlOf(name), coord: coord.showLock(name), go: golang`info, err := lock.Inspect(ctx, client, ${name})` },
    !!token && breaking(name, token),
  )
  if (!lock) return html`<${Missing} problem=${problem} />`
  const { rows: holders, total } = lock.holders
  return html`
    <${DetailsHead} name=${name}>${token && readOnly}${mayBreak && token && total < 2 && html`<${Break} name=${name} token=${token} owner=${holders[0]?.owner} />`}<//>
    ${lock.slots ? html`<p class="dim">A semaphore: ${count(total)} of ${count(lock.slots)} slots are taken.</p>` : total > 1 && (lock.mode === 'exclusive'
      ? html`<p><${Flag} kind="warn">${count(total)} clients hold this exclusive lock, because their naming schemes differ.<//></p>`
      : html`<p class="dim">Shared by ${count(total)} readers.</p>`)}
    ${holders.map(p => html`<${Holder} party=${p} label="Held by" token="Token">${mayBreak && total > 1 && html`<${Break} name=${name} token=${p.token} owner=${p.owner} />`}<//>`)}
    ${total > holders.length && html`<p class="note pager">The first ${holders.length} of ${count(total)} holders. To see all, run <code>${coord.showLock(name)}</code></p>`}
    ${lock.delayed ? html`<p>The session of <bdi>${lock.delayed.owner}</bdi> was lost. Its lock delay lasts until ${date(lock.delayed.until)}.</p>`
      : !total && html`<p class="dim">${token ? `The minimum hold of token ${token} isn’t over.` : 'The lock is free.'}</p>`}
    <${WaitQueue} title="Wait queue" page=${lock.waiters} onMove=${setOffset} />
    <${History} title="Earlier holders" history=${lock.history} />`
}

/** @param {Contest} lock */
function heldBy({ holders: { rows, total }, delayed, kept_after }) {
  if (!total) return html`<span class="dim">${delayed ? 'Lock delay' : kept_after ? 'Minimum hold' : 'Nobody'}</span>`
  return html`<${Name} text=${rows[0].owner + (total > 1 ? ` and ${count(total - 1)} more` : '')} />`
}

const age = (/** @type {Page<Party>} */ { rows }) => (rows.length ? html`<${Age} since=${rows[0].since} />` : '–')

/** @type {import('../table.js').List<Contest>} */
const list = {
  title: 'Locks', view: 'locks', order: 'longest wait first', id: l => l.name,
  columns: [
    { title: 'Lock', width: '30%', cell: l => html`<${Name} text=${l.name} />` },
    { title: 'Holder', cell: heldBy },
    { title: 'Held for', width: 92, class: 'num optional', cell: l => age(l.holders) },
    { title: 'Token', width: 96, class: 'num m optional', cell: tokenOf },
    { title: 'Waiting', width: 68, class: 'num', cell: l => count(l.waiters.total) },
    { title: 'Longest wait', width: 116, class: 'num', cell: l => html`<${Flag} kind=${waitsLong(l) && 'warn'}>${age(l.waiters)}<//>` },
  ],
  empty: { title: 'Nobody holds or waits for a lock in /locks', command: coord.exampleLock() },
  Details, Findings: LockWarnings,
  note: () => html`Locks with a path outside /locks aren’t listed. To see one, run <code>${coord.showLock('PATH')}</code>`,
}

export function Locks() {
  clock.use() // a wait becomes long without any change of the list
  useCommands({ title: 'List the locks', url: '/v1/locks', coord: coord.locks(), go: 'names := lock.Names(ctx, client)' })
  return html`<${ListScreen} ...${list} />`
}
