// The versions of a node, what was deleted below it, and undo.
import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { useCommands } from '../commands.js'
import { announce, ask } from '../dialogs.js'
import { Differences } from '../difference.js'
import { date, plural, size } from '../format.js'
import { escapePath, eventual, useLive, view } from '../live.js'
import { Action, Failure, Missing, Section } from '../parts.js'
import { href } from '../route.js'
import { send } from '../socket.js'
import { Changes } from './files.js'

const period = 60_000 // a read can scan much of the journal
const maxDeletions = 20
const historyURL = (path = '') => '/v1/history' + escapePath(path)
const verbs = { created: 'Created', changed: 'Changed', deleted: 'Deleted', acl_changed: 'ACL changed', history_cleared: 'History erased' }

/**
 * What an undo applies: the state at a zxid, or the nodes of a deletion.
 * @typedef {{path: string, time: string, at?: string, deleted?: string}} Target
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
  const { path, at, deleted, time } = target
  const [{ busy, problem }, setState] = useState(/** @type {{busy?: boolean, problem?: Problem}} */ ({}))
  async function compare() {
    setState({ busy: true })
    /** @type {Live<Upload>} */
    const { data, problem } = await send(undoing(target))
    setState({ problem })
    if (!data) return
    if (!data.steps && !data.notes) return announce('Nothing to change')
    const effect = deleted ? `The nodes that were deleted from ${date(time)} on come back as they were. What was written since stays.`
      : `The node and all below it get their state from before ${date(time)}, at zxid ${at}.`
    ask({
      title: `Restore ${path}?`, button: 'Restore', done: 'Restored', command: undoing(target, data.tag),
      text: html`${effect}<${Changes} of=${data} />`,
      retype: data.counts.delete ? path.split('/').at(-1) || 'root' : undefined,
    })
  }
  const label = deleted ? `Undo: bring back what zxid ${deleted} has deleted of ${path}` : `Undo: restore ${path} to zxid ${at}`
  return html`<${Action} kind="right" disabled=${busy} aria-label=${label} onClick=${compare}>Undo…<//>
    ${problem && html`<div role="alert" class="whole"><${Failure} problem=${problem} /></div>`}`
}

/** @type {(value?: NodeValue) => string | null} */
const textOf = value => (value?.data_base64 ? `(${size(atob(value.data_base64).length)}, not text)` : value?.data || null)

/** @param {{from?: NodeValue, to?: NodeValue}} props */
function Difference({ from, to }) {
  const change = { key: '', from: textOf(from), to: textOf(to) }
  if (from?.data_base64 || to?.data_base64) { // equal sizes must not show as equal data
    return html`<${Differences} of=${[{ ...change, to: null }, { ...change, from: null }]} />`
  }
  return change.from !== change.to && html`<${Differences} of=${[change]} />`
}

/** @param {{time: string, caller?: string}} props */
const Origin = ({ time, caller }) => html`<span class="note">${date(time)}, by <bdi>${caller || 'coord itself'}</bdi></span>`

/** @param {{of: Extent, last: string}} props */
function BringBack({ of: e, last }) {
  const first = String(BigInt(e.before) + 1n)
  return html`<${Undo} path=${e.path} deleted=${first === last ? last : `${first}-${last}`} time=${e.time} />`
}

/** @param {{of: Deletion}} props */
const Deleted = ({ of: d }) => html`<span class="tag">${plural(d.nodes, 'node')}</span><${Origin} ...${d} /><${BringBack} of=${d} last=${d.zxid} />`

/**
 * Shows where else a deletion may have begun.
 * @param {{of: Deletion}} props
 */
const Doubts = ({ of: d }) => d.wider
  ? html`<p class="note">It is unsure where this deletion begins. These candidates are larger, and may include nodes that were deleted on purpose:</p>
    ${d.wider.map(e => html`<div class="line wraps"><bdi class="m">${e.path}</bdi><span class="tag">${plural(e.nodes, 'node')}</span>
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
          ${known && html`<${Difference} from=${c.old} to=${c.type === 'deleted' ? undefined : written} />`}
          ${c.old?.acl && html`<p class="note">Before: ${c.old.acl.map(a => `${a.scheme}:${a.id ?? ''}:${a.perms}`).join(' ')}</p>`}
        </li>`
      })}
    </ol>`
}

/** @param {{rows: Deletion[]}} props */
const Deletions = ({ rows }) => rows.length > 0 && html`<ol class="entries" aria-label="Deletions">
  ${rows.map(d => html`<li key=${d.path + d.before}><div class="line wraps">
    <b>Deleted</b><a class="m" href=${href('tree', d.path)}><bdi>${d.path}</bdi></a><${Deleted} of=${d} />
  </div><${Doubts} of=${d} /></li>`)}
</ol>`

/** @param {{path: string, node?: TreeNode}} props */
function Past({ path, node }) {
  /** @type {Live<NodeHistory>} */
  const { data, problem } = useLive(eventual(historyURL(path), { limit: 20 }), period)
  /** @type {Live<{rows: Deletion[] | null}>} */
  const deletions = useLive(view('deletions', { name: path, limit: maxDeletions }), period)
  if (!data) return problem ? html`<p class="note">No history: ${problem.detail}.</p>` : html`<${Missing} />`
  const { changes, next, oldest } = data
  const rows = deletions.data?.rows ?? []
  // A deletion of the node itself shows among its versions, unless it is older than those.
  const own = rows.filter(d => d.path === path && changes.some(c => c.zxid === d.zxid))
  return html`<${Versions} path=${path} node=${node} changes=${changes} deletions=${own} />
    ${deletions.data ? html`<${Deletions} rows=${rows.filter(d => !own.includes(d))} />` : html`<${Missing} problem=${deletions.problem} />`}
    ${rows.length >= maxDeletions && html`<p class="note">These are the latest deletions, and that of the highest directory. An application may have made them on purpose.</p>`}
    <p class="note">${next ? html`<code>coord history</code> lists older changes.` : `The history reaches back to ${date(oldest.time)}: ${oldest.reason}.`}</p>`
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
