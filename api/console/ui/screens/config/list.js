// The applications that have a configuration.
import { html } from '../../shared/preact.js'
import { coord } from '../../cli.js'
import { useCommands } from '../../commands.js'
import { count } from '../../format.js'
import { Age, Name } from '../../parts.js'
import { ListScreen } from '../../table.js'
import { Application, Unsaved } from './application.js'
import { NewApplication, UnlistedDrafts } from './new.js'

/** @type {import('../../table.js').List<Version>} */
const list = {
  title: 'Configuration', view: 'configs', order: 'by name', id: v => v.app,
  columns: [
    { title: 'Application', cell: v => html`<span class="line"><${Name} text=${v.app} /><${Unsaved} app=${v.app} /></span>` },
    { title: 'Version', width: 72, class: 'num', cell: v => count(v.version) },
    { title: 'Author', cell: v => html`<${Name} text=${v.author || '–'} />` },
    { title: 'Comment', width: '32%', class: 'optional', cell: v => html`<div class="cut dim">${v.comment}</div>` },
    { title: 'Changed', width: 124, class: 'num', cell: v => v.time && html`<span><${Age} since=${v.time} /> ago</span>` },
  ],
  empty: { title: 'No application has a configuration', command: coord.setValues('shop', ['limit=50']) },
  Tools: NewApplication,
  Findings: UnlistedDrafts,
}

/** The name is empty, APP or APP/history. */
export function Configuration({ name = '' }) {
  useCommands({ title: 'List the applications', url: '/v1/config', coord: coord.applications(), go: 'apps, err := config.Apps(ctx, client)' })
  if (!name) return html`<${ListScreen} ...${list} />`

  const [app, tab] = name.split('/')
  return html`<${Application} key=${app} app=${app} history=${tab === 'history'} />`
}
