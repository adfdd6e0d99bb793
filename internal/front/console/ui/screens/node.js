// One node beside the tree: its data, stat and ACL.
import { html, useMemo, useState } from '../shared/preact.js'
import { golang, useCommands } from '../commands.js'
import { asHex, asJSON, asYAML, bytesOf, tokensOf } from '../data.js'
import { ask, Head } from '../dialogs.js'
import { count, date, size } from '../format.js'
import { escapePath, eventual, useLive } from '../live.js'
import { Action, Age, Choice, Facts, Missing, Section, SessionLink } from '../parts.js'
import { go, href } from '../route.js'
import { Grants } from './access.js'
import { Code, drafts, Editor, maxLines, saving } from './editor.js'

export const join = (dir = '', name = '') => (dir === '/' ? '' : dir) + '/' + name
const urlOf = (path = '') => '/v1/nodes' + escapePath(path)

/** @type {(path: string, body: string) => Command} */
const creating = (path, body) => ({
  title: 'Create a child', method: 'PUT', url: urlOf(path) + '?parents', if_none_match: '*', body, coord: ['create', '-p', '--', path, body],
  go: golang`child, err := client.Create(ctx, ${path}, []byte(${body}), coord.Parents())`,
})

/** @type {(node: TreeNode) => Command} */
const deleting = ({ path, stat }) => ({
  title: stat.num_children ? 'Delete it and everything below it' : 'Delete it', method: 'DELETE',
  url: urlOf(path) + (stat.num_children ? '?recursive' : ''), if_match: `"${stat.etag}"`,
  coord: ['rm', path, '--if-version', String(stat.version), ...(stat.num_children ? ['-R'] : [])],
  go: golang`err = client.Delete(ctx, ${path}, coord.IfMatch(node)` + (stat.num_children ? ', coord.Recursive())' : ')'),
})

/** @param {TreeNode} node */
function download(node) {
  const url = URL.createObjectURL(new Blob([bytesOf(node)], { type: 'application/octet-stream' }))
  Object.assign(document.createElement('a'), { href: url, download: node.path.split('/').at(-1) || 'root' }).click()
  URL.revokeObjectURL(url)
}

/** @param {{node: TreeNode, onEdit: () => void}} props */
function Viewer({ node, onEdit }) {
  const { path, stat } = node
  const tokens = useMemo(() => tokensOf(node.data ?? ''), [node.data])
  const formats = node.data_base64 ? ['Hex'] : tokens ? ['JSON', 'YAML', 'Text', 'Hex'] : ['Text', 'Hex']
  const [chosen, choose] = useState('')
  const format = formats.includes(chosen) ? chosen : formats[0]
  const text = useMemo(() => {
    if (format === 'Hex') return asHex(bytesOf(node).subarray(0, 16 * maxLines + 1), true)
    return tokens && format !== 'Text' ? (format === 'JSON' ? asJSON : asYAML)(tokens) : node.data
  }, [stat.etag, format])

  const create = () => ask({
    title: `Create a node below ${path}`, text: 'A name with slashes also creates the nodes in between.', fields: ['Name', 'Data'],
    button: 'Create', done: 'Node created', command: v => creating(join(path, v.Name.trim().replace(/^\/+|\/+$/g, '')), v.Data), onDone: made => go('tree', made.path),
  })
  const remove = () => ask({
    title: `Delete ${path}?`, text: `${stat.num_children ? 'Everything below it is deleted too. ' : ''}This can’t be undone.`, retype: path.split('/').at(-1),
    button: 'Delete', done: 'Node deleted', command: deleting(node), onDone: () => go('tree', path.replace(/\/[^/]*$/, '')),
  })
  return html`
    <div class="tools">
      ${stat.data_length > 0 && html`<${Choice} label="Show the data as" options=${formats} value=${format} onChange=${choose} />
        <button class="btn quiet" onClick=${() => download(node)}>Download</button>`}
      <div class="line right">
        <${Action} id="edit" onClick=${onEdit}>Edit<//>
        ${!stat.ephemeral_owner && html`<${Action} onClick=${create}>New child…<//>`}
        ${path !== '/' && html`<${Action} kind="danger" onClick=${remove}>Delete…<//>`}
      </div>
    </div>
    ${stat.data_length ? html`<${Code} label="Data" text=${text} />` : html`<p class="box empty dim">This node has no data.</p>`}`
}

/** @param {{node: TreeNode}} props */
function About({ node: { path, stat } }) {
  const acl = useLive(eventual(urlOf(path)) + '&acl').data?.acl
  const facts = {
    Version: count(stat.version), Size: size(stat.data_length), Children: count(stat.num_children), Kind: stat.kind, TTL: stat.ttl,
    Session: stat.ephemeral_owner && html`<${SessionLink} id=${stat.ephemeral_owner} />`,
    Created: stat.czxid !== '0' && date(stat.ctime), Changed: stat.mzxid !== '0' && html`<${Age} since=${stat.mtime} /> ago`,
    czxid: html`<code>${stat.czxid}</code>`, mzxid: html`<code>${stat.mzxid}</code>`,
  }
  return html`<div>
    <${Section} title="Stat"><a href=${href('events', path)}>Watch events</a><//><${Facts} of=${facts} />
    <${Section} title="ACL"><a href=${href('access', path)}>Check my rights</a><//>${acl && html`<${Grants} acl=${acl} />`}
  </div>`
}

export function NodePane({ path = '' }) {
  /** @type {Live<TreeNode>} */
  const { data: node, problem } = useLive(eventual(urlOf(path)))
  const [editing, setEditing] = useState(drafts.has(path))
  useCommands(
    { title: 'Show this node', url: urlOf(path), coord: ['get', path], go: golang`node, err := client.Get(ctx, ${path})` },
    { title: 'List its children', url: urlOf(path) + '?children', coord: ['ls', path], go: golang`children := client.Children(ctx, ${path})` },
    node && saving(node), creating(join(path, 'NAME'), 'DATA'), path !== '/' && node && deleting(node),
  )
  function closeEditor() {
    setEditing(false)
    setTimeout(() => document.getElementById('edit')?.focus())
  }
  const crumbs = path.split('/').slice(1).map((name, i, all) =>
    i === all.length - 1 ? html`/<b><bdi>${name}</bdi></b>` : html`/<a href=${href('tree', '/' + all.slice(0, i + 1).join('/'))}><bdi>${name}</bdi></a>`)
  return html`<div class="pane">
    <${Head}><span class="path">${crumbs}</span><//>
    ${!node && html`<${Missing} problem=${problem} />`}
    ${editing ? html`<${Editor} path=${path} node=${node} onClose=${closeEditor} />`
      : node && html`<div class="node"><div><${Viewer} node=${node} onEdit=${() => setEditing(true)} /></div><${About} node=${node} /></div>`}
  </div>`
}
