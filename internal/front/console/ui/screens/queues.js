import { html } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask, show } from '../dialogs.js'
import { count, date, duration, plural } from '../format.js'
import { clock, eventual, nodeURL, useLive, view } from '../live.js'
import { Action, Age, Flag, Meter, Missing, Name } from '../parts.js'
import { ReadOnly, useRights } from '../rights.js'
import { href } from '../route.js'
import { failure, send } from '../socket.js'
import { DetailsHead, ListScreen } from '../table.js'
import { Viewer } from './node.js'
import { retryAll } from './retry.js'

const long = 3600_000 // for a taken item, and for a backlog; as in view/attention.go
const urlOf = (name = '') => '/v1/queues/' + encodeURIComponent(name)

/** @type {Record<'push' | 'cancel' | 'fail' | 'retry' | 'drop', (name: string, item: string, token?: string) => Command>} */
const commands = {
  push: (name, body) => ({
    title: 'Push an item', method: 'POST', url: `${urlOf(name)}/items`, body, coord: coord.pushItem(name, body),
    go: golang`id, err := queue.New(client, ${name}).Push(ctx, []byte(${body}))`,
  }),
  cancel: (name, id) => ({
    title: 'Cancel an item', method: 'POST', url: `${urlOf(name)}/items/${encodeURIComponent(id)}/cancel`, coord: coord.cancelItem(name, id),
    go: golang`err := queue.New(client, ${name}).Cancel(ctx, ${id})`,
  }),
  fail: (name, id, token = '') => ({
    title: 'Fail a taken item', method: 'POST', url: `${urlOf(name)}/items/${encodeURIComponent(id)}/set-aside?token=${token}`,
    coord: coord.failItem(name, id, token),
    go: golang`in := &spec.Aside{}\nin.Name, in.Item, in.By = ${name}, ${id}, "your name"\nin.Token = ${BigInt(token)}\n_, _, err := coord.Ask(ctx, client, spec.SetItemAside, in)`,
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

/** @param {{time: number}} props */
const Due = ({ time }) => html`<span class="tag" title=${date(time)}>due in ${duration(time - clock.use() + 999)}</span>`

/** @param {{since?: string | number}} props */
const Waited = ({ since }) => since ? html`<${Flag} kind=${clock.use() - +new Date(since) > long && 'warn'}><${Age} since=${since} /><//>` : '–'

/** Shows the whole data of an item. It is read once, so it stays if a consumer finishes the item. */
async function open(path = '', id = '') {
  const answer = await send({ url: eventual(nodeURL(path)) })
  const { data, problem } = answer.status === 404 ? failure(404, 'no_node', 'The item has left this list') : answer
  show(`Item ${id}`, data ? html`<${Viewer} node=${data} />` : html`<${Missing} problem=${problem} />`)
}

/** @param {{item: Item}} props */
const Taker = ({ item: { session, consumer, taken } }) => html`<p class="line">
  <span class="dim">Taken by</span><a class="cut" href=${href('sessions', session)}><${Name} text=${consumer || session} /></a>
  <span class="dim">for</span><${Waited} since=${taken} />
</p>`

/** @param {{title: string, dir: string, items: Item[], total: number, actions?: (item: Item) => Content, children?: Content}} props */
const Items = ({ title, dir, items, total, actions, children }) => html`
  <div class="section">
    <h2>${title}</h2><span class="note">${items.length < total && `The first ${items.length} of `}${count(total)}</span>${children}
  </div>
  <ol class="entries" aria-label=${title}>
    ${items.map(i => html`<li key=${i.id}>
      <div class="line">
        <button class="link cut m" title="Show the whole data" onClick=${() => open(`${dir}/${i.id}`, i.id)}>${i.data.trim() ? i.data : i.data ? '(blank)' : '(empty)'}</button>
        ${!!i.due && html`<${Due} time=${i.due} />`}${Date.parse(i.pushed) > 0 && html`<span class="right note">pushed <${Age} since=${i.pushed} /> ago</span>`}
      </div>
      ${!!i.taken && html`<${Taker} item=${i} />`}
      ${i.reason && html`<p class="dim">Last failure: <bdi>${i.reason}</bdi></p>`}
      <div class="line">
        <p class="note">${i.id}${i.priority > 0 && `, priority ${i.priority}`}${!!i.attempts && `, ${i.taken ? `attempt ${i.attempts}` : plural(i.attempts, 'attempt')}`}</p>
        ${actions?.(i)}
      </div>
    </li>`)}
  </ol>`

/** @param {Queue} queue */
const retries = ({ retry_delay }) => (retry_delay === '0s' ? 'Retries don’t wait.' : `The first retry waits for ${retry_delay}, later ones longer.`)

/** @param {string} name */
const questionsFor = name => ({
  push: () => ask({ title: `Push an item to ${name}`, text: 'A consumer may receive it at once.', fields: ['Data'], button: 'Push', done: 'Item pushed', command: v => commands.push(name, v.Data) }),
  retry: (id = '') => ask({ title: `Retry ${id}?`, text: 'The item goes back into the queue.', button: 'Retry', done: 'Item returned', command: commands.retry(name, id) }),
  drop: (id = '') => ask({ title: `Drop ${id}?`, text: 'The item is deleted. This can’t be undone.', button: 'Drop', done: 'Item dropped', command: commands.drop(name, id) }),
  cancel: (id = '') => ask({ title: `Cancel ${id}?`, text: 'The item is deleted. This can’t be undone.', button: 'Delete the item', done: 'Item cancelled', command: commands.cancel(name, id) }),
  fail: (id = '', token = '') => ask({
    title: `Fail ${id}?`,
    text: 'The item moves to the failed items, with its data. The worker that has it is told to stop, and can’t acknowledge it. Work that isn’t fenced may go on until the worker notices.',
    button: 'Fail the item', done: answer => `${answer.id} is among the failed items`, command: commands.fail(name, id, token),
    async run(command) {
      const answer = await send(command)
      const ended = answer.problem?.code === 'not_holder'
      return ended ? failure(409, 'not_holder', 'That worker no longer has the item. Nothing was changed.') : answer
    },
  }),
  retryAll: (total = 0) => ask({
    title: `Retry all failed items of ${name}?`,
    text: `${plural(total, 'item')} ${total === 1 ? 'goes' : 'go'} back into the queue. One that fails again isn’t retried twice.`,
    button: 'Retry all', done: answer => `${plural(answer.retried, 'item')} retried`,
    command: { title: 'Retry all failed items', url: `${urlOf(name)}/failed`, coord: coord.retryAll(name) },
    run: (_, progress) => retryAll(name, total, id => commands.retry(name, id), progress),
  }),
})

function Details({ name = '' }) {
  /** @type {Live<{info: Queue, items: Item[], failed: FailedItem[]}>} */
  const { data, problem } = useLive(view('queue', { name }))
  const [inItems, inFailed] = [useRights(`/queues/${name}/items`), useRights(`/queues/${name}/failed`)]
  const [taken, others] = [true, false].map(isTaken => data?.items.filter(i => !!i.taken === isTaken) ?? [])
  const failed = data?.failed[0]
  useCommands(
    { title: 'List the items', url: `${urlOf(name)}/items`, coord: coord.showQueue(name), go: golang`items := queue.New(client, ${name}).Items(ctx)` },
    commands.push(name, 'ITEM'), taken[0] && commands.fail(name, taken[0].id, taken[0].token), failed && commands.retry(name, failed.id), failed && commands.drop(name, failed.id),
  )
  if (!data) return html`<${Missing} problem=${problem} />`

  const { info } = data
  const questions = questionsFor(name)
  const [mayPush, mayCancel, mayDrop] = [inItems.mayBelow('c'), inItems.mayBelow('d'), inFailed.mayBelow('d')]
  const [mayFail, mayRetry] = [mayCancel && inFailed.mayBelow('c'), mayDrop && mayPush]
  const readOnly = inItems.known && inFailed.known && !mayCancel && !mayDrop && html`<${ReadOnly} path="/queues/${name}/items" />`

  /** @type {Record<string, (item: Item) => Content>} */
  const actions = {
    taken: i => mayFail && html`<${Action} kind="right danger" onClick=${() => questions.fail(i.id, i.token)}>Fail…<//>`,
    failed: i => html`
      ${mayRetry && html`<${Action} kind="right" onClick=${() => questions.retry(i.id)}>Retry…<//>`}
      ${mayDrop && html`<${Action} kind="danger" onClick=${() => questions.drop(i.id)}>Drop…<//>`}`,
    others: i => mayCancel && html`<${Action} kind="right danger" onClick=${() => questions.cancel(i.id)}>Cancel…<//>`,
  }
  return html`
    <${DetailsHead} name=${name}>${mayPush ? html`<${Action} onClick=${questions.push}>Push…<//>` : readOnly}<//>
    <p class="dim">Up to ${plural(info.max_items, 'item')}. An item fails after ${plural(info.max_attempts, 'attempt')}. ${info.max_attempts !== 1 && retries(info)}</p>
    ${info.oldest && html`<p class="dim">The oldest waiting item was pushed <${Age} since=${info.oldest} /> ago.</p>`}
    ${info.partial && html`<p class="warn">So many items are taken or wait for a retry that some taken ones may be missing here.</p>`}
    ${taken.length > 0 && html`<${Items} title="Taken" dir="/queues/${name}/items" items=${taken} total=${info.received} actions=${actions.taken} />`}
    ${failed && html`<${Items} title="Failed" dir="/queues/${name}/failed" items=${data.failed} total=${info.failed} actions=${actions.failed}>
      ${mayRetry && html`<${Action} kind="right" onClick=${() => questions.retryAll(info.failed)}>Retry all…<//>`}
    <//>`}
    <${Items} title="Waiting" dir="/queues/${name}/items" items=${others} total=${Math.max(0, info.length - info.received)} actions=${actions.others} />`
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
  Details,
  note: page => page.total > 0 && '“Oldest waiting” counts from the push, also for an item that was delayed.',
}

export function Queues() {
  useCommands({ title: 'List the queues', url: '/v1/queues', coord: coord.queues(), go: 'page, _, err := coord.Ask(ctx, client, spec.ListQueues, &spec.Page{})' })
  return html`<${ListScreen} ...${list} />`
}
