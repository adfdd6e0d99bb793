import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { count, plural, sentence } from '../format.js'
import { useLive, view } from '../live.js'
import { Age, Flag, Missing, Name, SessionLink } from '../parts.js'
import { DetailsHead, ListScreen, Pager } from '../table.js'

/** @param {{instance: Instance}} props */
const InstanceEntry = ({ instance: i }) => html`<li>
  <div class="line">
    <b class="cut">${i.id}</b>
    <span class="right"><${Flag} kind=${i.status === 'critical' ? 'bad' : i.status === 'warning' && 'warn'}><span>${sentence(i.status + ' for ')}<${Age} since=${i.since} /></span><//></span>
  </div>
  <div class="line"><code class="cut">${i.address.includes(':') ? `[${i.address}]` : i.address}:${i.port}</code><span class="right"><${SessionLink} id=${i.session} /></span></div>
  <p>${i.reason}</p>
  <p class="note">${[...i.tags, ...Object.entries(i.meta).map(pair => pair.join('='))].join(', ')}</p>
</li>`

function Details({ name = '' }) {
  const [offset, setOffset] = useState(0)
  /** @type {Live<Page<Instance>>} */
  const { data, problem } = useLive(view('service', { name, offset }))
  useCommands({ title: 'List the instances', url: '/v1/services/' + encodeURIComponent(name), coord: coord.showService(name), go: golang`instances, err := discovery.Resolve(ctx, client, ${name})` })
  if (!data) return html`<${Missing} problem=${problem} />`
  return html`
    <${DetailsHead} name=${name}><span class="note">${plural(data.total, 'instance')}</span><//>
    ${!data.total && html`<p class="dim">No instance is registered. An instance leaves when its program stops or its session expires.</p>`}
    <ul class="entries">${data.rows.map(i => html`<${InstanceEntry} instance=${i} />`)}</ul>
    <${Pager} page=${data} onMove=${setOffset} />`
}

/** @param {Service} s */
function health(s) {
  if (!s.passing && !s.warning) return html`<${Flag} kind="bad">${s.critical ? 'Down' : 'No instance'}<//>`
  return s.warning || s.critical ? html`<${Flag} kind="warn">Degraded<//>` : 'Healthy'
}

/** @type {import('../table.js').List<Service>} */
const list = {
  title: 'Services', view: 'services', order: 'least healthy first', id: s => s.name,
  columns: [
    { title: 'Service', cell: s => html`<${Name} text=${s.name} />` },
    { title: 'Health', width: 124, cell: health },
    { title: 'Tags', class: 'optional', cell: s => html`<${Name} text=${s.tags.join(', ')} />` },
    { title: 'Passing', width: 72, class: 'num', cell: s => count(s.passing) },
    { title: 'Warning', width: 72, class: 'num', cell: s => count(s.warning) },
    { title: 'Critical', width: 72, class: 'num', cell: s => count(s.critical) },
  ],
  empty: { title: 'No service is registered', command: coord.exampleService() },
  Details,
}

export function Services() {
  useCommands({ title: 'List the services', url: '/v1/services', coord: coord.services(), go: 'all, _, err := coord.Ask(ctx, client, spec.ListServices, &spec.Poll{})' })
  return html`<${ListScreen} ...${list} />`
}
