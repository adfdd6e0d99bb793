import { html } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { count, date, duration, plural } from '../format.js'
import { clock, useLive, view } from '../live.js'
import { Action, Age, Flag, Meter, Missing, Name, Section, SessionLink } from '../parts.js'
import { DetailsHead, ListScreen } from '../table.js'

const urlOf = (name = '') => '/v1/queues/' + encodeURIComponent(name)

/** @type {Record<'push' | 'cancel' | 'retry' | 'drop', (name: string, item: string) => Command>} */
const commands = {
  push: (name, body) => ({
    title: 'Push an item', method: 'POST', url: `${urlOf(name)}/items`, body, coord: coord.pushItem(name, body),
    go: golang`id, err := queue.New(client, ${name}).Push(ctx, []byte(${body}))`,
  }),
  cancel: (name, id) => ({
    title: 'Cancel an item', method: 'POST', url: `${urlOf(name)}/items/${encodeURIComponent(id)}/cancel`, coord: coord.cancelItem(name, id),
    go: golang`err := queue.New(client, ${name}).Cancel(ctx, ${id})`,
  }),
  retry: (name, id) => ({
    title: 'Retry a failed item', method: 'POST', url: `${urlOf(name)}/failed/${encodeURIComponent(id)}/return`, coord: coord.retryItem(name, id),
    go: golang`err := queue.New(client, ${name}).Retry(ctx, ${id})`,
  }),
  drop: (name, id) => ({
    title: 'Drop a failed item', method: 'DELETE', url: `${urlOf(name)}/failed/${encodeURIComponent(id)}`, coord: coord.dropItem(name, id),
    go: golang`err := queue.New(client, ${name}).Drop(ctx, ${id})`,
  }),
}

/** @param {{time: string}} props */
const Due = ({ time }) => html`<span class="tag" title=${date(time)}>due in ${duration(Date.parse(time) - clock.use() + 999)}</span>`

/** @param {{title: string, items: Item[], total: number, actions: (id: string) => Content}} props */
const Items = ({ title, items, total, actions }) => html`
  <${Section} title=${title}>${items.length < total && `The first ${items.length} of `}${count(total)}<//>
  <ol class="entries" aria-label=${title}>
    ${items.map(i => html`<li key=${i.id}>
      <div class="line"><code class="cut" title=${i.data}>${i.data || '(empty)'}</code>${i.due && html`<${Due} time=${i.due} />`}<span class="right"><${Age} since=${i.pushed} /></span></div>
      ${i.reason && html`<p class="dim">Last failure: <bdi>${i.reason}</bdi></p>`}
      <div class="line">
        <p class="note">${i.id}${i.priority > 0 && `, priority ${i.priority}`}${i.attempts && `, ${plural(i.attempts, 'attempt')}`}${i.session && ', received by '}<${SessionLink} id=${i.session} /></p>
        ${!i.session && actions(i.id)}
      </div>
    </li>`)}
  </ol>`

/** @param {Queue} queue */
const retries = ({ retry_delay = '1s' }) => (retry_delay === '0s' ? 'Retries don’t wait.' : `The first retry waits for ${retry_delay}, later ones longer.`)

function Details({ name = '' }) {
  /** @type {Live<{info: Queue, items: Item[], failed: Item[]}>} */
  const { data, problem } = useLive(view('queue', { name }))
  const failed = data?.failed[0]
  useCommands(
    { title: 'List the items', url: `${urlOf(name)}/items`, coord: coord.showQueue(name), go: golang`items := queue.New(client, ${name}).Items(ctx)` },
    commands.push(name, 'ITEM'), failed && commands.retry(name, failed.id), failed && commands.drop(name, failed.id),
  )
  if (!data) return html`<${Missing} problem=${problem} />`
  const push = () => ask({ title: `Push an item to ${name}`, text: 'A consumer may receive it at once.', fields: ['Data'], button: 'Push', done: 'Item pushed', command: v => commands.push(name, v.Data) })
  const retry = (id = '') => ask({ title: `Retry ${id}?`, text: 'The item goes back into the queue.', button: 'Retry', done: 'Item returned', command: commands.retry(name, id) })
  const drop = (id = '') => ask({ title: `Drop ${id}?`, text: 'The item is deleted. This can’t be undone.', button: 'Drop', done: 'Item dropped', command: commands.drop(name, id) })
  const cancel = (id = '') => ask({ title: `Cancel ${id}?`, text: 'The item is deleted. This can’t be undone.', button: 'Delete the item', done: 'Item cancelled', command: commands.cancel(name, id) })
  const cancelAction = (id = '') => html`<${Action} kind="right danger" onClick=${() => cancel(id)}>Cancel…<//>`
  const actions = (id = '') => html`<${Action} kind="right" onClick=${() => retry(id)}>Retry…<//><${Action} kind="danger" onClick=${() => drop(id)}>Drop…<//>`
  return html`
    <${DetailsHead} name=${name}><${Action} onClick=${push}>Push…<//><//>
    <p class="dim">Up to ${plural(data.info.max_items, 'item')}. An item fails after ${plural(data.info.max_attempts ?? 5, 'attempt')}. ${data.info.max_attempts !== 1 && retries(data.info)}</p>
    ${failed && html`<${Items} title="Failed" items=${data.failed} total=${data.info.failed} actions=${actions} />`}
    <${Items} title="Items" items=${data.items} total=${data.info.length} actions=${cancelAction} />`
}

/** @type {import('../table.js').List<Queue>} */
const list = {
  title: 'Queues', view: 'queues', order: 'failing and longest first', id: q => q.queue,
  columns: [
    { title: 'Queue', cell: q => html`<${Name} text=${q.queue} />` },
    { title: 'Items', width: 96, class: 'num', cell: q => html`<${Flag} kind=${q.length >= 0.8 * q.max_items && 'warn'}>${count(q.length)}<//>` },
    { title: 'Of its limit', width: 160, class: 'optional', cell: q => html`<div class="line"><${Meter} part=${q.length / q.max_items} /><span class="note span">${count((100 * q.length) / q.max_items)} %</span></div>` },
    { title: 'In progress', width: 96, class: 'num', cell: q => count(q.received) },
    { title: 'Delayed', width: 76, class: 'num', cell: q => count(q.delayed) },
    { title: 'Failed', width: 84, class: 'num', cell: q => html`<${Flag} kind=${q.failed && 'warn'}>${count(q.failed)}<//>` },
  ],
  empty: { title: 'There is no queue', command: coord.pushItem('jobs', 'hello') },
  Details,
}

export function Queues() {
  useCommands({ title: 'List the queues', url: '/v1/queues', coord: coord.queues(), go: 'page, _, err := coord.Ask(ctx, client, spec.ListQueues, &spec.Page{})' })
  return html`<${ListScreen} ...${list} />`
}
