import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask, show } from '../dialogs.js'
import { count, date, duration, milliseconds, plural } from '../format.js'
import { oldSince, useLive, view } from '../live.js'
import { Action, Age, Facts, Failure, Missing, Name, Section } from '../parts.js'
import { useRights } from '../rights.js'
import { go, href } from '../route.js'
import { failure, send } from '../socket.js'
import { DetailsHead, ListScreen, Pager } from '../table.js'

/** @typedef {Session & {holds: Page<Hit>}} Holdings */

/**
 * Returns what a session holds beyond what was shown, or "".
 * @type {(shown: Holdings, now: Holdings) => string}
 */
function gainOf(shown, now) {
  const added = now.holds.rows.find(h => !shown.holds.rows.some(known => known.name === h.name && known.label === h.label))
  const nodes = `It has ${plural(now.ephemerals, 'ephemeral node')} now`
  return added ? `${nodes}, and this is new: ${added.label} ${added.name}` : now.ephemerals > shown.ephemerals ? nodes : ''
}

/** @param {{rows: Hit[], linked?: boolean}} props */
const Holds = ({ rows, linked }) => html`<ul class="entries">
  ${rows.map(h => html`<li class="line">
    <span class="note term">${h.label}</span>
    ${linked ? html`<a class="cut" href=${href(h.screen, h.name)}><${Name} text=${h.name} /></a>` : html`<${Name} text=${h.name} />`}
  </li>`)}
</ul>`

/** @type {Record<string, string>} */
const consequences = {
  locks: 'Its locks pass to the next waiters.',
  elections: 'Its leaderships pass to the next candidates.',
  jobs: 'Its runs stay unfinished, and the next start may run those jobs again.',
  queues: 'Its items go back to their queues, or fail if this was their last attempt.',
  services: 'Its service instances disappear.',
}

const maxNamed = 10 // holdings in the dialog

/** @param {{session: Holdings}} props */
function Consequences({ session: { ephemerals, holds } }) {
  if (!ephemerals) return 'It holds nothing.'
  const rows = holds.rows.slice(0, maxNamed)
  const cut = holds.rows.length < ephemerals && holds.rows.at(-1)?.screen !== 'tree' // plain nodes come last
  const sentences = Object.entries(consequences).filter(([screen]) => cut || holds.rows.some(h => h.screen === screen))
  return html`
    <p>This deletes ${plural(ephemerals, 'ephemeral node')}. ${sentences.map(([, text]) => text).join(' ')}</p>
    <${Holds} rows=${rows} />
    ${ephemerals > rows.length && html`<p class="note">And ${count(ephemerals - rows.length)} more, which the session’s screen lists.</p>`}`
}

/**
 * The screen may show a later page, but what matters most is on the first.
 * @type {(id: string, command: Command) => Promise<void>}
 */
async function confirmEnd(id, command) {
  const read = () => send({ url: `/ui/views/session?name=${id}` })
  const { data: shown, problem } = await read()
  if (problem) return show(`End session ${id}?`, html`<${Failure} problem=${problem} />`)

  let warned = false
  ask({
    title: `End session ${shown.name || id}?`, text: html`<${Consequences} session=${shown} />`,
    retype: id, button: 'End the session', done: 'Session ended', command, onDone: () => go('sessions'),
    outdated: 'This session has ended already',

    // It refuses only once, or nobody could end a session that keeps creating nodes.
    async run() {
      const now = await read()
      if (now.problem) return now
      const gain = gainOf(shown, now.data)
      if (warned || !gain) return send(command)

      warned = true
      return failure(412, 'changed', `Not ended: the session has acquired something meanwhile. ${gain}. Cancel to look, or confirm again to end it with whatever it holds.`)
    },
  })
}

function Details({ name: id = '' }) {
  const url = '/v1/sessions/' + encodeURIComponent(id)
  const [offset, setOffset] = useState(0)
  /** @type {Live<Holdings>} */
  const { data: session, problem } = useLive(view('session', { name: id, offset }))
  const left = useLive(session && `/ui/views/time_left?name=${session.id}`) // not eventual, because only the leader knows
  const old = oldSince.use()
  const { known, administer } = useRights('/')
  const end = {
    title: 'End this session', method: 'DELETE', url, coord: coord.endSession(id),
    go: golang`_, _, err := coord.Ask(ctx, client, spec.OfSessions.Close, &spec.SessionName{ID: ${id}})`,
  }
  useCommands({ title: 'Show this session', url, coord: coord.showSession(id), go: golang`session, _, err := coord.Ask(ctx, client, spec.OfSessions.Read, &spec.SessionName{ID: ${id}})` }, end)
  if (!session) return html`<${Missing} problem=${problem} />`
  const facts = {
    ID: html`<code>${id}</code>`, Account: session.account, Identity: session.identity, Opened: date(session.opened), Timeout: duration(milliseconds(session.ttl)),
    'Expires without a keep-alive in': left.loading ? '…' : left.data && !old ? duration(milliseconds(left.data)) : 'Unknown: the leader doesn’t answer', Metadata: session.metadata,
  }
  return html`
    <${DetailsHead} name=${session.name || id}>
      ${administer ? html`<${Action} kind="danger" onClick=${() => confirmEnd(session.id, end)}>End…<//>` : known && html`<span class="note">Only an administrator may end it</span>`}
    <//>
    <${Facts} of=${facts} />
    <${Section} title="What ends with it" />
    ${!session.ephemerals && html`<p class="dim">It holds nothing.</p>`}
    <${Holds} rows=${session.holds.rows} linked />
    <${Pager} page=${session.holds} onMove=${setOffset} />`
}

/** @type {import('../table.js').List<Session>} */
const list = {
  title: 'Sessions', view: 'sessions', order: 'oldest first', id: s => s.id,
  columns: [
    { title: 'Session', width: 112, class: 'm', cell: s => s.id },
    { title: 'Name', cell: s => html`<${Name} text=${s.name || '–'} />` },
    { title: 'Account', width: 112, class: 'optional', cell: s => html`<${Name} text=${s.account || '–'} />` },
    { title: 'Kind', width: 80, class: 'optional', cell: s => (s.lease ? 'Lease' : 'Session') },
    { title: 'Timeout', width: 88, class: 'num optional', cell: s => duration(milliseconds(s.ttl)) },
    { title: 'Nodes', width: 72, class: 'num', cell: s => count(s.ephemerals) },
    { title: 'Open for', width: 100, class: 'num', cell: s => html`<${Age} since=${s.opened} />` },
  ],
  empty: { title: 'No session is open', command: coord.exampleSession() },
  Details,
}

export function Sessions() {
  useCommands({ title: 'List the sessions', url: '/v1/sessions', coord: coord.sessions(), go: 'page, _, err := coord.Ask(ctx, client, spec.ListSessions, &spec.SessionPage{})' })
  return html`<${ListScreen} ...${list} />`
}
