import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { count, date, duration } from '../format.js'
import { clock, useLive, view } from '../live.js'
import { Action, Flag, Missing, Name, Section } from '../parts.js'
import { useMayForce } from '../rights.js'
import { failure, send } from '../socket.js'
import { DetailsHead, ListScreen } from '../table.js'
import { History, Holder, WaitQueue } from './contest.js'

const urlOf = (name = '') => '/v1/elections/' + encodeURIComponent(name)

/** @type {(name: string, to: string) => Command} */
const transfer = (name, to) => ({
  title: 'Make another candidate the leader', method: 'POST', url: `${urlOf(name)}/transfer?to=${encodeURIComponent(to)}`,
  coord: coord.transfer(name, to),
  go: golang`err := election.Transfer(ctx, client, ${name}, ${to}, "your name")`,
})

/**
 * The recorded terms, to scale. The end of an expired term isn't recorded, so it is dashed and reaches to the next.
 * @param {{election: Contest}} props
 */
function Timeline({ election }) {
  const now = clock.use()
  const terms = [...election.holders.rows, ...(election.history ?? [])].reverse()
  if (!terms.length) return null
  const start = Date.parse(terms[0].since)
  const percent = (time = '') => (time ? (100 * (Date.parse(time) - start)) / Math.max(now - start, 1000) : 100)
  return html`<div class="line">
    <div class="timeline" role="img" aria-label="Leaders, oldest first: ${terms.map(t => t.owner).join(', ')}">
      ${terms.map((t, i) => {
        const left = percent(t.since)
        const width = percent(t.until ?? terms[i + 1]?.since) - left
        return html`<span class=${t.ended === 'expired' ? 'expired' : t.ended ? '' : 'current'} title="${t.owner}, from ${date(t.since)}"
          style=${{ left: `min(${left}%, 100% - 3px)`, width: `${width}%` }}>${width > 20 && t.owner}</span>`
      })}
    </div>
    <span class="note num span">${duration(now - start)}</span>
  </div>`
}

/** @type {(answer: {forced?: boolean, unchanged?: boolean}, leader?: Party) => string} */
function outcome({ forced, unchanged }, leader) {
  if (unchanged) return 'Nothing has changed: that candidate is the next leader already'
  if (forced) return 'The transfer was forced: the old leader may still be working'
  return leader ? 'The leader was asked to stop' : 'That candidate leads next'
}

/** A session's id is the zxid that has opened it, in hex. */
const opened = (session = '') => BigInt(session.replace('s-', '0x'))

const Namesake = ({ own = '', other = '' }) => opened(other) > opened(own)
  ? html`<p class="warn">This candidate, in session <code>${own}</code>, may have crashed: the newer session <code>${other}</code> has its name too.</p>`
  : html`<p>Several candidates have this name. This one has the newest session, <code>${own}</code>.</p>`

/**
 * If others have the candidate's name, its session tells them apart.
 * @type {(name: string, leader: Party | undefined, to: Party, namesake: string) => void}
 */
const confirmTransfer = (name, leader, to, namesake) => ask({
  title: `Make ${to.owner} the leader?`,
  text: html`${namesake && html`<${Namesake} own=${to.session} other=${namesake} />`}
    ${leader && html`<bdi>${leader.owner}</bdi> is asked to stop, and the new term begins after that, unless the transfer has to be forced. `}
    The candidates in between go to the end of the wait queue.`,
  button: 'Transfer', command: transfer(name, (namesake && to.session) || to.owner),
  outdated: 'The leader or the candidates have changed meanwhile', done: answer => outcome(answer, leader),

  // A transfer has no condition on the term. A leader that begins after this read is asked to stop
  // like any other.
  async run(command) {
    const now = await send({ url: '/ui/views/election?limit=1&name=' + encodeURIComponent(name) })
    if (now.problem) return now
    return now.data.holders.rows[0]?.token === leader?.token ? send(command) : failure(412, 'precondition_failed', '')
  },
})

function Details({ name = '' }) {
  const [offset, setOffset] = useState(0)
  /** @type {Live<Election>} */
  const { data: election, problem } = useLive(view('election', { name, offset }))
  const [mayTransfer, readOnly] = useMayForce('/elections', name, Number(election?.holders.rows[0]?.token) > 0)
  const next = election?.waiters.rows[0]
  useCommands(
    { title: 'Show this election', url: urlOf(name), coord: coord.showElection(name), go: golang`info, err := election.Inspect(ctx, client, ${name})` },
    next && transfer(name, next.owner),
  )
  if (!election) return html`<${Missing} problem=${problem} />`
  const [leader] = election.holders.rows
  const makeLeader = (/** @type {Party} */ p, index = 0) =>
    html`<${Action} onClick=${() => confirmTransfer(name, leader, p, election.namesakes[index])}>Make leader…<//>`
  return html`
    <${DetailsHead} name=${name}>${next && readOnly}<//>
    ${leader ? html`<${Holder} party=${leader} label="Leader" token="Term">${election.value && html`<code>${election.value}</code>`}<//>` : html`<p class="dim">There is no leader.</p>`}
    ${election.resigning && html`<p class="pager"><${Flag} kind="warn">A transfer is pending<//></p>
      <p class="dim">
        The leader was asked to stop. <bdi>${election.successor || 'The first candidate'}</bdi> begins when the leader has resigned, its session has ended, or its grace period is over.
      </p>`}
    <${Section} title="Timeline">A gap is time without a leader<//>
    <${Timeline} election=${election} />
    <${WaitQueue} title="Candidates" page=${election.waiters} onMove=${setOffset}
      action=${mayTransfer ? makeLeader : () => null} />
    <${History} title="Earlier terms" history=${election.history} />`
}

/** @param {Election} e */
function leaderOf(e) {
  if (!e.holders.total) return html`<${Flag} kind="warn">None<//>`
  return html`<div><${Name} text=${e.holders.rows[0].owner} />${e.resigning && html`<div class="warn">Transfer pending</div>`}</div>`
}

/** @type {import('../table.js').List<Election>} */
const list = {
  title: 'Elections', view: 'elections', order: 'by name', id: e => e.name,
  columns: [
    { title: 'Election', cell: e => html`<${Name} text=${e.name} />` },
    { title: 'Leader', cell: leaderOf },
    { title: 'Candidates', width: 88, class: 'num', cell: e => count(e.waiters.total) },
    { title: 'Recent terms', width: '42%', class: 'optional', cell: e => html`<${Timeline} election=${e} />` },
  ],
  empty: { title: 'There is no election in /elections', command: coord.exampleElection() },
  Details,
  note: () => html`Elections with a path outside /elections aren’t listed. To see one, run <code>${coord.showElection('PATH')}</code>`,
}

export function Elections() {
  useCommands({ title: 'List the elections', url: '/v1/elections', coord: coord.elections(), go: 'names := election.Names(ctx, client)' })
  return html`<${ListScreen} ...${list} />`
}
