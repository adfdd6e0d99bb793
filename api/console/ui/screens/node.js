// One node beside the tree: its data, stat and ACL.
import { html, useMemo, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { asHex, asJSON, asYAML, bytesOf, tokensOf } from '../data.js'
import { ask, conclude, Head, show } from '../dialogs.js'
import { DataDifference } from '../difference.js'
import { count, date, plural, size } from '../format.js'
import { eventual, nodeURL, useLive, view } from '../live.js'
import { Action, Age, Choice, Facts, Failure, Missing, Section, SessionLink } from '../parts.js'
import { places, Places, waysFrom } from '../places.js'
import { ReadOnly, useRights } from '../rights.js'
import { go, href } from '../route.js'
import { send } from '../socket.js'
import { Grants } from './access.js'
import { Code, drafts, Editor, maxLines, saving } from './editor.js'
import { Files, saveFile, upload } from './files.js'
import { History } from './history.js'
import { prune } from './prune.js'
import { PrefixQuotas, Quota } from './quota.js'
import { commitValue, committingValue, isKey, isValue, useApplication } from './values.js'

export const join = (dir = '', name = '') => (dir === '/' ? '' : dir) + '/' + name

/** @type {(path: string, body: string) => Command} */
const creating = (path, body) => ({
  title: 'Create a child', method: 'PUT', url: nodeURL(path) + '?parents', if_none_match: '*', body, coord: coord.create(path, body),
  go: golang`child, err := client.Create(ctx, ${path}, []byte(${body}), coord.Parents())`,
})

/** @type {(node: TreeNode) => Command} */
const deleting = ({ path, stat }) => ({
  title: stat.num_children ? 'Delete it and everything below it' : 'Delete it', method: 'DELETE',
  url: nodeURL(path) + (stat.num_children ? '?recursive' : ''), if_match: `"${stat.etag}"`,
  coord: coord.delete(path, stat.version, stat.num_children > 0),
  go: golang`err = client.Delete(ctx, ${path}, coord.IfMatch(node)` + (stat.num_children ? ', coord.Recursive())' : ')'),
})

/** Asks for a new node: the one at path, or with child one below it. */
function create(app = '', path = '', child = false) {
  const target = (/** @type {Record<string, string>} */ v) => (child ? join(path, v.Name.trim().replace(/^\/+|\/+$/g, '')) : path)
  const keyed = isKey(app, child ? join(path, 'NAME') : path)
  ask({
    title: child ? `Create a node below ${path}` : `Create ${path}`,
    text: keyed ? `A new key makes a version of the configuration of ${app}.` : child ? 'A name with slashes also creates the nodes in between.' : 'Missing parents are created too.',
    fields: child ? ['Name', 'Data'] : ['Data'], button: 'Create', done: 'Node created', onDone: (_, v) => go('tree', target(v)),
    outdated: 'A node with this name exists already',
    command: v => (isKey(app, target(v)) ? committingValue : creating)(target(v), v.Data),
    run: (command, _, v) => (isKey(app, target(v)) ? commitValue(target(v), null, v.Data) : send(command)),
  })
}

/**
 * Asks whether to delete a node. After a refusal, seen is the node that the last dialog was for.
 * @type {(app: string, node: TreeNode, seen?: TreeNode) => Promise<void>}
 */
async function remove(app, node, seen = node) {
  const { path, stat } = node
  async function lookAgain() {
    const { data, problem } = await send({ url: nodeURL(path) })
    if (problem?.status === 404) return conclude('The node is deleted already')
    return problem ?? remove(app, data, node)
  }
  const question = {
    title: `Delete ${path}?`, retype: path.split('/').at(-1), button: 'Delete', again: { label: 'Look again', run: lookAgain },
    onDone: () => go('tree', path.replace(/\/[^/]*$/, '')),
  }
  const changed = (seen.data !== node.data || seen.data_base64 !== node.data_base64) && html`
    <p class="note warn pager">Its data has changed meanwhile:</p><${DataDifference} from=${seen} to=${node} />`

  if (isValue(app, node)) {
    return ask({
      ...question, text: html`This makes a version of the configuration of ${app}. A rollback restores the value.${changed}`, fields: ['Comment'],
      done: made => `Deleted in version ${made.version} of ${app}`, command: v => committingValue(path, null, v.Comment),
      run: (_command, _progress, v) => commitValue(path, node.data ?? '', null, v.Comment),
    })
  }

  /** @type {Live<{nodes: number, bytes: number}>} */
  const counted = stat.num_children ? await send({ url: eventual(nodeURL(path)) + '&quota' }) : {}
  /** @type {Live<{nodes: number, sessions: number}>} */
  const ephemerals = stat.num_children || stat.ephemeral_owner ? await send({ url: view('ephemerals', { name: path }) }) : {}
  if (ephemerals.problem) return show(question.title, html`<${Failure} problem=${ephemerals.problem} />`)

  const [usage, live] = [counted.data, ephemerals.data]
  const held = !!live?.nodes && html`<p class="note warn">It deletes ${plural(live.nodes, 'ephemeral node')} of ${plural(live.sessions, 'live session')}.
    Clients lose the locks, leaderships and registrations that these stand for.</p>`
  const steps = usage && usage.nodes > 10_000 && 'That can take several steps, so others may see the subtree partly deleted. '
  const shown = { top: node, nodes: usage?.nodes ?? 0, zxid: (usage ? counted : ephemerals).zxid ?? '' }
  ask({
    ...question, done: answer => (answer.deleted > 1 ? `${plural(answer.deleted, 'node')} deleted` : 'Node deleted'),
    text: html`${usage ? html`This deletes <b>${plural(usage.nodes, 'node')}</b> with ${size(usage.bytes)} of data. ` : stat.num_children > 0 && 'Everything below it is deleted too. '}${steps}Only a backup can bring it back, or the history, if the members keep one.${held}${changed}`,
    command: deleting(node),
    ...(stat.num_children ? { run: (_, progress) => prune(shown, progress) } : { outdated: 'The node has changed or gone meanwhile' }),
  })
}

/**
 * A node's data in a format of the user's choice, with further tools beside that choice.
 * @param {{node: TreeNode, children?: Content}} props
 */
export function Viewer({ node, children }) {
  const { path, stat } = node
  const tokens = useMemo(() => tokensOf(node.data ?? ''), [node.data])
  const formats = node.data_base64 ? ['Hex'] : tokens ? ['JSON', 'YAML', 'Text', 'Hex'] : ['Text', 'Hex']
  const [chosen, choose] = useState('')
  const format = formats.includes(chosen) ? chosen : formats[0]
  const text = useMemo(() => {
    if (format === 'Hex') return asHex(bytesOf(node).subarray(0, 16 * maxLines + 1), true)
    return tokens && format !== 'Text' ? (format === 'JSON' ? asJSON : asYAML)(tokens) : node.data
  }, [stat.etag, format])

  return html`
    <div class="tools">
      ${stat.data_length > 0 && html`<${Choice} label="Show the data as" options=${formats} value=${format} onChange=${choose} />
        <button class="btn quiet" onClick=${() => saveFile(path, '', bytesOf(node))}>Download</button>`}
      ${children}
    </div>
    ${stat.data_length ? html`<${Code} label="Data" text=${text} />` : html`<p class="box empty dim">This node has no data.</p>`}`
}

/**
 * Returns which changes the user may make at a path. An upload, or a child's name with slashes, can
 * reach nodes with other ACLs, so only the rules count for these.
 */
function useChanges(path = '') {
  const [own, parent] = [useRights(path), useRights(path.replace(/\/[^/]*$/, '') || '/')]
  return {
    known: own.known,
    edit: own.may('w'),
    create: own.may('c') && parent.aclLets('c'),
    addChild: own.rulesLet('c'),
    delete: path !== '/' && own.may('d') && parent.aclLets('d'),
    upload: [...'cdwa'].some(own.rulesLet),
  }
}

/** @typedef {ReturnType<typeof useChanges>} Changes */

/** @param {{node: TreeNode, app: string, may: Changes, onEdit: () => void}} props */
const Actions = ({ node, app, may, onEdit }) => html`<div class="line right">
  ${may.edit && html`<${Action} id="edit" onClick=${onEdit}>Edit<//>`}
  ${may.addChild && !node.stat.ephemeral_owner && html`<${Action} onClick=${() => create(app, node.path, true)}>New child…<//>`}
  ${may.delete && html`<${Action} kind="danger" onClick=${() => remove(app, node)}>Delete…<//>`}
  ${may.known && !may.upload && !may.delete && html`<${ReadOnly} path=${node.path} />`}
</div>`

/** @param {{node: TreeNode, may: Changes}} props */
function About({ node: { path, stat }, may }) {
  const acl = useLive(eventual(nodeURL(path)) + '&acl').data?.acl
  const facts = {
    Version: count(stat.version), Size: size(stat.data_length), Children: count(stat.num_children), Kind: stat.kind, TTL: stat.ttl,
    Session: stat.ephemeral_owner && html`<${SessionLink} id=${stat.ephemeral_owner} />`,
    Created: stat.czxid !== '0' && date(stat.ctime), Changed: stat.mzxid !== '0' && html`<${Age} since=${stat.mtime} /> ago`,
    czxid: html`<code>${stat.czxid}</code>`, mzxid: html`<code>${stat.mzxid}</code>`,
  }
  return html`<div>
    <${Section} title="Stat"><a href=${href('events', path)}>Watch events</a><//><${Facts} of=${facts} />
    <${Quota} path=${path} /><${PrefixQuotas} path=${path} />
    ${!stat.ephemeral_owner && html`<${Section} title="Subtree as a file" /><${Files} path=${path} mayUpload=${may.upload} />`}
    <${Section} title="ACL"><a href=${href('access', path)}>Check my rights</a><//>${acl && html`<${Grants} acl=${acl} />`}
  </div>`
}

/**
 * Stands in for a node that is missing, or that the user may not read.
 * @param {{path: string, app?: string, may: Changes, problem?: Problem}} props
 */
function Absent({ path, app, may, problem }) {
  places.use()
  if (problem?.status === 403 && waysFrom(path).length) return html`<p class="dim">You may not read this node, but you have rights below it.</p><${Places} />`
  return html`
    <${Missing} problem=${problem} />
    ${problem?.status === 403 && html`<${Places} />`}
    ${problem?.status === 404 && html`<div class="tools">
        ${may.create && html`<${Action} onClick=${() => create(app, path)}>Create…<//>`}
        ${may.upload ? html`<${Action} onClick=${() => upload(path)}>Upload…<//>` : may.known && html`<${ReadOnly} path=${path} />`}
      </div>
      <${History} path=${path} />`}`
}

export function NodePane({ path = '' }) {
  /** @type {Live<TreeNode>} */
  const { data: node, problem } = useLive(eventual(nodeURL(path)))
  const app = useApplication(path)
  const may = useChanges(path)
  const versioned = !!app && !!node && isValue(app, node)
  const [editing, setEditing] = useState(drafts.has(path))
  useCommands(
    { title: 'Show this node', url: nodeURL(path), coord: coord.get(path), go: golang`node, err := client.Get(ctx, ${path})` },
    { title: 'List its children', url: nodeURL(path) + '?children', coord: coord.children(path), go: golang`children := client.Children(ctx, ${path})` },
    ...(versioned ? [committingValue(path, 'VALUE'), committingValue(path, null)]
      : [node && saving(node), (isKey(app, join(path, 'NAME')) ? committingValue : creating)(join(path, 'NAME'), 'DATA'), path !== '/' && node && deleting(node)]),
  )
  function closeEditor() {
    setEditing(false)
    setTimeout(() => document.getElementById('edit')?.focus())
  }
  const crumbs = path.split('/').slice(1).map((name, i, all) =>
    i === all.length - 1 ? html`/<b><bdi>${name}</bdi></b>` : html`/<a href=${href('tree', '/' + all.slice(0, i + 1).join('/'))}><bdi>${name}</bdi></a>`)
  return html`<div class="pane">
    <${Head}><span class="path">${crumbs}</span><//>
    ${versioned && html`<p class="dim belongs">A value of the <a href=${href('config', app)}>configuration of <bdi>${app}</bdi></a>. Each change makes a version.</p>`}
    ${app === undefined ? null
      : editing ? html`<${Editor} path=${path} node=${node} app=${app} onClose=${closeEditor} />`
      : node && html`<div class="node"><div>
        <${Viewer} node=${node}><${Actions} node=${node} app=${app} may=${may} onEdit=${() => setEditing(true)} /><//>
        ${!node.stat.ephemeral_owner && html`<${History} path=${path} node=${node} />`}</div><${About} node=${node} may=${may} /></div>`}
    ${!node && html`<${Absent} path=${path} app=${app} may=${may} problem=${problem} />`}
  </div>`
}
