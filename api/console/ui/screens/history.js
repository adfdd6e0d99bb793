// The versions of a node, what was deleted below it, and undo.
import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { useCommands } from '../commands.js'
import { DataDifference } from '../difference.js'
import { date, plural } from '../format.js'
import { escapePath, eventual, useLive, view } from '../live.js'
import { Action, Failure, Missing, Section } from '../parts.js'
import { href } from '../route.js'
import { send } from '../socket.js'
import { askToApply } from './changes.js'
import { nameOf } from './files.js'

const period = 60_000 // a read can scan much of the journal
const firstEntries = 20
const maxEntries = 200 // as in view/view.go
const historyURL = (path = '') => '/v1/history' + escapePath(path)
const verbs = { created: 'Created', changed: 'Changed', deleted: 'Deleted', acl_changed: 'ACL changed', history_cleared: 'History erased' }

/**
 * What an undo applies: the state at a zxid, or the nodes of a deletion. Those have their own name,
 * because path may be a parent.
 * @typedef {{path: string, time: string, at?: string, deleted?: string, name?: string}} Target
 */

/** @type {(target: Target, tag?: string) => Command} */
const undoing = ({ path, at = '', deleted }, tag = '') => ({
  title: 'Undo', method: 'POST', url: '/ui/views/import?' + new URLSearchParams({ path, ...(deleted ? { deleted } : { at }), ...(tag && { apply: tag }) }),
  coord: coord.undo(path, at, deleted),
})

/**
 * A button that shows what an undo changes, and asks whether to apply that.
 * @param {Target} target
 */
function Undo(target) {
  const { path, at, deleted, time, name = path } = target
  const [{ busy, problem }, setState] = useState(/** @type {{busy?: boolean, problem?: Problem}} */ ({}))
  async function compare() {
    setState({ busy: true })
    /** @type {Live<Upload>} */
    const { data, problem } = await send(undoing(target))
    setState({ problem })
    const effect = deleted ? `The nodes that were deleted from ${date(time)} on come back as they were. What was written since stays.`
      : `The node and all below it get their state from before ${date(time)}, at zxid ${at}.`
    if (!data) return
    askToApply(data, {
      title: `Restore ${name}?`, effect, button: 'Restore', done: 'Restored', name: nameOf(path),
      request: tag => undoing(target, tag),
    })
  }
  const label = deleted ? `Undo: bring back what zxid ${deleted} has deleted of ${name}` : `Undo: restore ${path} to zxid ${at}`
  return html`<${Action} kind="right" disabled=${busy} aria-label=${label} onClick=${compare}>Undo…<//>
    ${problem && html`<div role="alert" class="whole"><${Failure} problem=${problem} /></div>`}`
}

/** @param {{time: string, caller?: string}} props */
const Origin = ({ time, caller }) => html`<span class="note">${date(time)}, by <bdi>${caller || 'coord itself'}</bdi></span>`

const others = (/** @type {Extent} */ e) => (e.others ? ' and others' : '')

/** @param {{of: Extent}} props */
const DeletedNodes = ({ of: e }) =>
  html`<span><a class="m" href=${href('tree', e.highest)}><bdi>${e.highest}</bdi></a>${others(e)}</span>`

/** @param {{of: Extent, last: string}} props */
function BringBack({ of: e, last }) {
  const first = String(BigInt(e.before) + 1n)
  return html`<${Undo} path=${e.path} name=${e.highest + others(e)}
    deleted=${first === last ? last : `${first}-${last}`} time=${e.time} />`
}

/** @param {{of: Deletion}} props */
const Deleted = ({ of: d }) => html`<span class="tag">${plural(d.nodes, 'node')}</span><${Origin} ...${d} /><${BringBack} of=${d} last=${d.zxid} />`

/**
 * Shows where else a deletion may have begun.
 * @param {{of: Deletion}} props
 */
const Doubts = ({ of: d }) => d.wider
  ? html`<p class="note">It is unsure where this deletion begins. These candidates are larger, and may include nodes that were deleted on purpose:</p>
    ${d.wider.map(e => html`<div class="line wraps"><${DeletedNodes} of=${e} /><span class="tag">${plural(e.nodes, 'node')}</span>
      <span class="note">since ${date(e.time)}</span><${BringBack} of=${e} last=${d.zxid} /></div>`)}`
  : d.requests > 1 && d.caller && !d.session && html`<p class="note">It is unsure whether all ${d.requests} requests came from one program, because they had no session.</p>`

/** @param {{path: string, node?: TreeNode, changes: NodeHistory['changes'], deletions: Deletion[]}} props */
function Versions({ path, node, changes, deletions }) {
  // What a change has written is what the next one has replaced.
  const values = [...changes.map(c => c.old), node && { ...node, mzxid: node.stat.mzxid }]
  return html`
    <ol class="entries" aria-label="Versions">
      ${changes.map((c, i) => {
        const written = values.at(i - 1)
        const known = c.type === 'deleted' || (c.type !== 'acl_changed' && written?.mzxid === c.zxid)
        const deletion = c.type === 'deleted' && deletions.find(d => d.zxid === c.zxid)
        return html`<li key=${`${c.zxid} ${i}`}>
          <div class="line wraps"><b>${verbs[c.type]}</b>${deletion ? html`<${Deleted} of=${deletion} />` : html`<${Origin} ...${c} />`}
            ${c.old && c.type !== 'deleted' && html`<${Undo} path=${path} at=${String(BigInt(c.zxid) - 1n)} time=${c.time} />`}</div>
          ${deletion && html`<${Doubts} of=${deletion} />`}
          ${known && html`<${DataDifference} from=${c.old} to=${c.type === 'deleted' ? undefined : written} />`}
          ${c.old?.acl && html`<p class="note">Before: ${c.old.acl.map(a => `${a.scheme}:${a.id ?? ''}:${a.perms}`).join(' ')}</p>`}
        </li>`
      })}
    </ol>`
}

/** @param {{rows: Deletion[]}} props */
const Deletions = ({ rows }) => rows.length > 0 && html`<ol class="entries" aria-label="Deletions">
  ${rows.map(d => html`<li key=${d.path + d.before}><div class="line wraps">
    <b>Deleted</b><${DeletedNodes} of=${d} /><${Deleted} of=${d} />
  </div><${Doubts} of=${d} /></li>`)}
</ol>`

/** @param {{path: string, node?: TreeNode}} props */
function Past({ path, node }) {
  const [limit, setLimit] = useState(firstEntries)
  /** @type {Live<NodeHistory>} */
  const { data, problem } = useLive(eventual(historyURL(path), { limit }), period)
  /** @type {Live<{rows: Deletion[] | null}>} */
  const deletions = useLive(view('deletions', { name: path, limit }), period)
  if (!data) return problem ? html`<p class="note">No history: ${problem.detail}.</p>` : html`<${Missing} />`
  const { changes, next, oldest } = data
  const rows = deletions.data?.rows ?? []
  const manyDeletions = rows.length >= limit

  // A deletion of the node itself shows among its versions, unless it is older than those.
  const own = rows.filter(d => d.highest === path && changes.some(c => c.type === 'deleted' && c.zxid === d.zxid))
  return html`<${Versions} path=${path} node=${node} changes=${changes} deletions=${own} />
    ${deletions.data ? html`<${Deletions} rows=${rows.filter(d => !own.includes(d))} />` : html`<${Missing} problem=${deletions.problem} />`}
    ${manyDeletions && html`<p class="note">These are the latest deletions, and that of the highest directory. An application may have made them on purpose.</p>`}
    <p class="note">${next ? html`<code>coord history</code> lists all older changes.` : `The history reaches back to ${date(oldest.time)}: ${oldest.reason}.`}</p>
    ${(next || manyDeletions) && limit < maxEntries && html`
      <p class="pager"><button class="btn" onClick=${() => setLimit(maxEntries)}>Show older</button></p>`}`
}

/**
 * The history of a missing node shows at once, because that is what its visitor looks for.
 * @param {{path: string, node?: TreeNode}} props
 */
export function History({ path, node }) {
  const [open, setOpen] = useState(!node)
  useCommands({ title: 'List its changes', url: historyURL(path), coord: coord.history(path) })
  return html`<${Section} title="History" />
    ${open ? html`<${Past} key=${node ? node.stat.etag + node.stat.num_children : ''} path=${path} node=${node} />`
      : html`<button class="btn" onClick=${() => setOpen(true)}>Show versions and deletions</button>`}`
}
