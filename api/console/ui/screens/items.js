// What a user can do with the items of a queue.
import { html } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang } from '../commands.js'
import { ask, show } from '../dialogs.js'
import { plural } from '../format.js'
import { eventual, nodeURL, view } from '../live.js'
import { Failure, Missing } from '../parts.js'
import { useRights } from '../rights.js'
import { failure, send } from '../socket.js'
import { Viewer } from './node.js'
import { retryAll } from './retry.js'

export const urlOf = (name = '') => '/v1/queues/' + encodeURIComponent(name)

/** @type {Record<'push' | 'cancel' | 'fail' | 'retry' | 'drop', (name: string, item: string, token?: string) => Command>} */
export const commands = {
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

/** Shows the whole data of an item. It is read once, so it stays if a consumer finishes the item. */
async function open(path = '', id = '') {
  const answer = await send({ url: eventual(nodeURL(path)) })
  const { data, problem } = answer.status === 404 ? failure(404, 'no_node', 'The item has left this list') : answer
  show(`Item ${id}`, data ? html`<${Viewer} node=${data} />` : html`<${Missing} problem=${problem} />`)
}

const previewOf = (/** @type {FailedItem} */ { data }) => (data.trim() ? data : data ? '(blank)' : '(empty)')

/** @param {{dir: string, item: FailedItem}} props */
export const ItemData = ({ dir, item }) => html`
  <button class="link cut m" title="Show the whole data" onClick=${() => open(`${dir}/${item.id}`, item.id)}>${previewOf(item)}</button>`

/** @type {(item: FailedItem, effect: Content) => Content} */
const describe = (item, effect) => html`<p class="m cut"><bdi>${previewOf(item)}</bdi></p>${effect}`

/**
 * Sends a command if the item at path existed at a zxid. An id isn't enough: a queue that is deleted
 * and created again gives the same ids to other items.
 * @type {(path: string, zxid: string) => (command: Command) => Promise<Answer<any>>}
 */
const ifShown = (path, zxid) => async command => {
  const now = await send({ url: nodeURL(path) })
  if (now.problem) return now
  return BigInt(now.data.stat.czxid) <= BigInt(zxid) ? send(command) : failure(404, 'no_node', '')
}

/** Returns the dialogs of a queue whose items are shown as of a zxid. */
export const questionsFor = (name = '', zxid = '0') => ({
  push: () => ask({
    title: `Push an item to ${name}`, text: 'A consumer may receive it at once.', fields: ['Data'],
    button: 'Push', done: 'Item pushed', command: v => commands.push(name, v.Data),
  }),
  retry: (/** @type {FailedItem} */ i) => ask({
    title: `Retry item ${i.id} of ${name}?`, text: describe(i, 'The item goes back into the queue.'),
    button: 'Retry', done: 'Item returned', outdated: 'The item was retried or dropped meanwhile',
    command: commands.retry(name, i.id), run: ifShown(`/queues/${name}/failed/${i.id}`, zxid),
  }),
  drop: (/** @type {FailedItem} */ i) => ask({
    title: `Drop item ${i.id} of ${name}?`, text: describe(i, 'The item is deleted. This can’t be undone.'),
    button: 'Drop', done: 'Item dropped', outdated: 'The item was retried or dropped meanwhile',
    command: commands.drop(name, i.id), run: ifShown(`/queues/${name}/failed/${i.id}`, zxid),
  }),
  cancel: (/** @type {Item} */ i) => ask({
    title: `Delete item ${i.id} of ${name}?`, text: describe(i, 'The item is deleted. This can’t be undone.'),
    button: 'Delete the item', done: 'Item cancelled', outdated: 'The item no longer waits',
    command: commands.cancel(name, i.id), run: ifShown(`/queues/${name}/items/${i.id}`, zxid),
  }),
  fail: (/** @type {Item} */ i) => ask({
    title: `Fail item ${i.id} of ${name}?`,
    text: describe(i, html`The item moves to the failed items, with its data. Its worker <bdi>${i.consumer || i.session}</bdi> is told to stop, and can’t acknowledge it. Work that isn’t fenced may go on until the worker notices.`),
    button: 'Fail the item', done: answer => `${answer.id} is among the failed items`, outdated: 'That worker no longer has the item',
    command: commands.fail(name, i.id, i.token),
  }),

  // It counts again, because the screen's zxid misses changes among the items of other pages.
  async retryAll() {
    const title = `Retry all failed items of ${name}?`
    const { data, problem, zxid = '0' } = await send({ url: view('failed', { name, limit: 1 }) })
    if (problem) return show(title, html`<${Failure} problem=${problem} />`)

    const { total } = data
    ask({
      title, text: `${plural(total, 'item')} ${total === 1 ? 'goes' : 'go'} back into the queue. Items that fail from now on stay.`,
      button: 'Retry all', done: answer => `${plural(answer.retried, 'item')} retried`,
      command: { title: 'Retry all failed items', url: `${urlOf(name)}/failed`, coord: coord.retryAll(name) },
      run: (_, progress) => retryAll(name, { total, zxid }, id => commands.retry(name, id), progress),
    })
  },
})

/** Returns which of the dialogs a screen offers. */
export function useItemRights(name = '') {
  const [inItems, inFailed] = [useRights(`/queues/${name}/items`), useRights(`/queues/${name}/failed`)]
  const [push, cancel, drop] = [inItems.mayBelow('c'), inItems.mayBelow('d'), inFailed.mayBelow('d')]
  return { known: inItems.known && inFailed.known, push, cancel, drop, fail: cancel && inFailed.mayBelow('c'), retry: drop && push }
}
