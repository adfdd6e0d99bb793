import { html } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { count, date, duration, plural } from '../format.js'
import { clock, useLive, view } from '../live.js'
import { Action, Age, Flag, Meter, Missing, Name, Section } from '../parts.js'
import { ReadOnly } from '../rights.js'
import { href } from '../route.js'
import { DetailsHead, ListScreen } from '../table.js'
import { FailedItems } from './failed.js'
import { commands, ItemData, questionsFor, urlOf, useItemRights } from './items.js'
import { PrefixQuotas } from './quota.js'

const long = 3600_000 // for a taken item, and for a backlog; as in view/attention.go

/** @param {{time: number}} props */
const Due = ({ time }) => html`<span class="tag" title=${date(time)}>due in ${duration(time - clock.use() + 999)}</span>`

/** @param {{since?: string | number}} props */
const Waited = ({ since }) => since ? html`<${Flag} kind=${clock.use() - +new Date(since) > long && 'warn'}><${Age} since=${since} /><//>` : '–'

/** @param {{item: Item}} props */
const Taker = ({ item: { session, consumer, taken } }) => html`<p class="line">
  <span class="dim">Taken by</span><a class="cut" href=${href('sessions', session)}><${Name} text=${consumer || session} /></a>
  <span class="dim">for</span><${Waited} since=${taken} />
</p>`

/** @param {{title: string, dir: string, items: Item[], total: number, action: (item: Item) => Content}} props */
const Items = ({ title, dir, items, total, action }) => html`
  <${Section} title=${title}>${items.length < total && `The first ${items.length} of `}${count(total)}<//>
  <ol class="entries" aria-label=${title}>
    ${items.map(i => html`<li key=${i.id}>
      <div class="line">
        <${ItemData} dir=${dir} item=${i} />
        ${!!i.due && html`<${Due} time=${i.due} />`}${Date.parse(i.pushed) > 0 && html`<span class="right note">pushed <${Age} since=${i.pushed} /> ago</span>`}
      </div>
      ${!!i.taken && html`<${Taker} item=${i} />`}
      ${i.reason && html`<p class="dim">Last failure: <bdi>${i.reason}</bdi></p>`}
      <div class="line">
        <p class="note">${i.id}${i.priority > 0 && `, priority ${i.priority}`}${!!i.attempts && `, ${i.taken ? `attempt ${i.attempts}` : plural(i.attempts, 'attempt')}`}</p>
        ${action(i)}
      </div>
    </li>`)}
  </ol>`

/** @param {Queue} queue */
const retries = ({ retry_delay }) => (retry_delay === '0s' ? 'Retries don’t wait.' : `The first retry waits for ${retry_delay}, later ones longer.`)

function Details({ name = '' }) {
  /** @type {Live<{info: Queue, items: Item[]}>} */
  const { data, problem, zxid } = useLive(view('queue', { name }))
  const may = useItemRights(name)
  const [taken, others] = [true, false].map(isTaken => data?.items.filter(i => !!i.taken === isTaken) ?? [])
  useCommands(
    { title: 'List the items', url: `${urlOf(name)}/items`, coord: coord.showQueue(name), go: golang`items := queue.New(client, ${name}).Items(ctx)` },
    commands.push(name, 'ITEM'), taken[0] && commands.fail(name, taken[0].id, taken[0].token),
  )
  if (!data) return html`<${Missing} problem=${problem} />`

  const { info } = data
  const dir = `/queues/${name}/items`
  const questions = questionsFor(name, zxid)
  const readOnly = may.known && !may.cancel && !may.drop && html`<${ReadOnly} path=${dir} />`
  const fail = (/** @type {Item} */ i) => may.fail && html`<${Action} kind="right danger" onClick=${() => questions.fail(i)}>Fail…<//>`
  const cancel = (/** @type {Item} */ i) => may.cancel && html`<${Action} kind="right danger" onClick=${() => questions.cancel(i)}>Cancel…<//>`

  return html`
    <${DetailsHead} name=${name}>${may.push ? html`<${Action} onClick=${questions.push}>Push…<//>` : readOnly}<//>
    <p class="dim">Up to ${plural(info.max_items, 'item')}. An item fails after ${plural(info.max_attempts, 'attempt')}. ${info.max_attempts !== 1 && retries(info)}</p>
    ${info.oldest && html`<p class="dim">The oldest waiting item was pushed <${Age} since=${info.oldest} /> ago.</p>`}
    <${PrefixQuotas} path=${dir} />
    ${info.partial && html`<p class="warn">So many items are taken or wait for a retry that some taken ones may be missing here.</p>`}
    ${taken.length > 0 && html`<${Items} title="Taken" dir=${dir} items=${taken} total=${info.received} action=${fail} />`}
    <${Items} title="Waiting" dir=${dir} items=${others} total=${Math.max(0, info.length - info.received)} action=${cancel} />`
}

/** @type {import('../table.js').List<Queue>} */
const list = {
  title: 'Queues', view: 'queues', order: 'those with hung or failed items first', id: q => q.queue,
  columns: [
    { title: 'Queue', cell: q => html`<${Name} text=${q.queue} />` },
    { title: 'Items', width: 88, class: 'num', cell: q => html`<${Flag} kind=${q.length >= 0.8 * q.max_items && 'warn'}>${count(q.length)}<//>` },
    { title: 'Of its limit', width: 112, class: 'optional roomy', cell: q => html`<div class="line"><${Meter} part=${q.length / q.max_items} /><span class="note">${count((100 * q.length) / q.max_items)} %</span></div>` },
    { title: 'Oldest waiting', width: 116, class: 'num', cell: q => html`<${Waited} since=${q.oldest} />` },
    { title: 'Taken', width: 60, class: 'num', cell: q => count(q.received) + (q.partial ? '+' : '') },
    { title: 'Longest taken', width: 116, class: 'num', cell: q => html`<${Waited} since=${q.received_since} />` },
    { title: 'Delayed', width: 72, class: 'num optional', cell: q => count(q.delayed) },
    { title: 'Failed', width: 80, class: 'num', cell: q => html`<${Flag} kind=${q.failed && 'warn'}>${count(q.failed)}<//>` },
  ],
  empty: { title: 'There is no queue', command: coord.pushItem('jobs', 'hello') },
  Details, Below: FailedItems,
  note: page => page.total > 0 && '“Oldest waiting” counts from the push, also for an item that was delayed.',
}

export function Queues() {
  useCommands({ title: 'List the queues', url: '/v1/queues', coord: coord.queues(), go: 'page, _, err := coord.Ask(ctx, client, spec.ListQueues, &spec.Page{})' })
  return html`<${ListScreen} ...${list} />`
}
