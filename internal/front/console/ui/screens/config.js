import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { count } from '../format.js'
import { eventual, useLive, view } from '../live.js'
import { Action, Age, Choice, Missing, Name } from '../parts.js'
import { href } from '../route.js'
import { DetailsHead, ListScreen, Pager } from '../table.js'

const urlOf = (app = '') => '/v1/config/' + encodeURIComponent(app)

/** @type {(app: string, version: number, comment: string) => Command} */
const rollback = (app, version, comment) => ({
  title: `Roll back to version ${version}`, method: 'POST', url: `${urlOf(app)}/rollback`, body: JSON.stringify({ version, comment }),
  coord: coord.rollBack(app, version, comment),
  go: golang`version, err := config.Rollback(ctx, client, ${app}, ${version})`,
})

/** Shows the keys that differ between two versions. Without to, it shows what a rollback to from would change. */
function Diff({ app = '', from = 0, to = 0 }) {
  /** @type {Live<{changes: Difference[]}>} */
  const { data, problem } = useLive(eventual(`${urlOf(app)}/diff`, { from, to }))
  if (!data) return html`<${Missing} problem=${problem} />`
  return html`<div class="diff m" tabindex="0" role="group" aria-label="Differences">
    ${!data.changes.length && html`<p>No value differs.</p>`}
    ${data.changes.map(c => {
      const [before, after] = to ? [c.from, c.to] : [c.to, c.from]
      return html`${before !== null && html`<del>− ${c.key} = ${before}</del>`}${after !== null && html`<ins>+ ${c.key} = ${after}</ins>`}`
    })}
  </div>`
}

function Versions({ app = '' }) {
  const [chosen, choose] = useState(0)
  /** @type {Live<{versions: Version[]}>} */
  const { data, problem } = useLive(eventual(`${urlOf(app)}/history`))
  const earlier = chosen || data?.versions[1]?.version
  useCommands(
    { title: 'List the versions', url: `${urlOf(app)}/history`, coord: coord.versions(app), go: golang`versions, err := config.History(ctx, client, ${app})` },
    !!earlier && { title: `Show what has changed since version ${earlier}`, url: `${urlOf(app)}/diff?from=${earlier}`, coord: coord.changesSince(app, earlier), go: golang`old, err := config.At(ctx, client, ${app}, ${earlier})\nchanges := config.Diff(old, current)` },
    !!earlier && rollback(app, earlier, ''),
  )
  if (!data) return html`<${Missing} problem=${problem} />`
  const confirm = (version = 0) => ask({
    title: `Roll ${app} back to version ${version}?`,
    text: html`Programs that follow this configuration get these changes at once, as a new version.<${Diff} app=${app} from=${version} />`,
    fields: ['Comment'], button: 'Roll back', done: 'Rolled back', command: v => rollback(app, version, v.Comment), onDone: () => choose(0),
  })
  return html`<ol class="entries" aria-label="Versions">
    ${data.versions.map((v, i, all) => {
      const open = chosen ? v.version === chosen : i === 0
      return html`<li key=${v.version}>
        <div class="line">
          <button class="link" aria-expanded=${open} onClick=${() => choose(v.version)}>Version ${v.version}</button>
          <span class="note cut"><${Age} since=${v.time} /> ago${v.author && `, by ${v.author}`}</span>
          ${i ? html`<${Action} kind="right" onClick=${() => confirm(v.version)}>Roll back…<//>` : html`<span class="tag right">current</span>`}
        </div>
        <p>${v.rolled_back_to && `Restores version ${v.rolled_back_to}. `}${v.comment}</p>
        ${open && (all[i + 1] ? html`<${Diff} app=${app} from=${all[i + 1].version} to=${v.version} />` : html`<p class="note">There is no earlier version to compare.</p>`)}
      </li>`
    })}
  </ol>`
}

function Values({ app = '' }) {
  const [offset, setOffset] = useState(0)
  /** @type {Live<Page<{key: string, value: string}>>} */
  const { data, problem } = useLive(view('config', { name: app, offset }))
  if (!data) return html`<${Missing} problem=${problem} />`
  return html`
    <dl class="facts m">${data.rows.map(({ key, value }) => html`<div><dt><a href=${href('tree', `/config/${app}/${key}`)}>${key}</a></dt><dd>${value}</dd></div>`)}</dl>
    <${Pager} page=${data} onMove=${setOffset} />`
}

function Details({ name = '' }) {
  const [shown, show] = useState('History')
  useCommands({ title: 'Show the values', url: urlOf(name), coord: coord.values(name), go: golang`current, err := config.Get(ctx, client, ${name})` })
  return html`
    <${DetailsHead} name=${name}><${Choice} label="Show" options=${['History', 'Values']} value=${shown} onChange=${show} /><//>
    <${shown === 'History' ? Versions : Values} app=${name} />`
}

/** @type {import('../table.js').List<Version>} */
const list = {
  title: 'Configuration', view: 'configs', order: 'by name', id: v => v.app,
  columns: [
    { title: 'Application', cell: v => html`<${Name} text=${v.app} />` },
    { title: 'Version', width: 72, class: 'num', cell: v => count(v.version) },
    { title: 'Author', cell: v => html`<${Name} text=${v.author || '–'} />` },
    { title: 'Comment', width: '32%', class: 'optional', cell: v => html`<div class="cut dim">${v.comment}</div>` },
    { title: 'Changed', width: 124, class: 'num', cell: v => v.time && html`<span><${Age} since=${v.time} /> ago</span>` },
  ],
  empty: { title: 'No application has a configuration', command: coord.setValues('shop', ['limit=50']) },
  Details,
}

export function Configuration() {
  useCommands({ title: 'List the applications', url: '/v1/config', coord: coord.applications(), go: 'apps, err := config.Apps(ctx, client)' })
  return html`<${ListScreen} ...${list} />`
}
