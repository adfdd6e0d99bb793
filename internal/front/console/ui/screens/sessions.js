import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { count, date, duration, milliseconds, plural } from '../format.js'
import { eventual, useLive, view } from '../live.js'
import { Action, Age, Facts, Missing, Name, Section } from '../parts.js'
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

/** @type {(shown: Holdings, command: Command) => void} */
function confirmEnd(shown, command) {
  const { id } = shown
  let warned = false
  ask({
    title: `End session ${shown.name || id}?`,
    text: `This deletes ${plural(shown.ephemerals, 'ephemeral node')}. The session’s locks and leaderships pass to the next waiters, and its service instances disappear.`,
    retype: id, button: 'End the session', done: 'Session ended', command, onDone: () => go('sessions'),
    outdated: 'This session has ended already',

    // It refuses only once, or nobody could end a session that keeps creating nodes.
    async run() {
      const now = await send({ url: `/ui/views/session?name=${id}&offset=${shown.holds.offset}` })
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
  // Only this route has the time left. It needs a leader, and lists all nodes of the session.
  const left = useLive(session && session.ephemerals <= 50 && eventual(url)).data?.time_left
  const { known, administer } = useRights('/')
  const end = {
    title: 'End this session', method: 'DELETE', url, coord: coord.endSession(id),
    go: golang`_, _, err := coord.Ask(ctx, client, spec.OfSessions.Close, &spec.SessionName{ID: ${id}})`,
  }
  useCommands({ title: 'Show this session', url, coord: coord.showSession(id), go: golang`session, _, err := coord.Ask(ctx, client, spec.OfSessions.Read, &spec.SessionName{ID: ${id}})` }, end)
  if (!session) return html`<${Missing} problem=${problem} />`
  const facts = {
    ID: html`<code>${id}</code>`, Account: session.account, Identity: session.identity, Opened: date(session.opened), Timeout: duration(milliseconds(session.ttl)),
    'Expires without a keep-alive in': left ? duration(milliseconds(left)) : '–', Metadata: session.metadata,
  }
  return html`
    <${DetailsHead} name=${session.name || id}>
      ${administer ? html`<${Action} kind="danger" onClick=${() => confirmEnd(session, end)}>End…<//>` : known && html`<span class="note">Only an administrator may end it</span>`}
    <//>
    <${Facts} of=${facts} />
    <${Section} title="What ends with it" />
    ${!session.ephemerals && html`<p class="dim">It holds nothing.</p>`}
    <ul class="entries">
      ${session.holds.rows.map(h => html`<li class="line"><span class="note term">${h.label}</span><a class="cut" href=${href(h.screen, h.name)}><${Name} text=${h.name} /></a></li>`)}
    </ul>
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
