// The failed items of a queue, below the list of queues.
import { html, useRef, useState } from '../shared/preact.js'
import { useCommands } from '../commands.js'
import { count } from '../format.js'
import { useLive, view } from '../live.js'
import { Action, Age } from '../parts.js'
import { BelowList, Pager, Table } from '../table.js'
import { commands, ItemData, questionsFor, useItemRights } from './items.js'

/** @param {{queue: string, item: FailedItem}} props */
const Item = ({ queue, item }) => html`<div class="item">
  <${ItemData} dir="/queues/${queue}/failed" item=${item} />
  <p class="note">
    ${item.id}${item.priority > 0 && `, priority ${item.priority}`}${Date.parse(item.pushed) > 0 && html`, pushed <${Age} since=${item.pushed} /> ago`}
  </p>
</div>`

export function FailedItems({ name = '' }) {
  const [offset, setOffset] = useState(0)
  /** @type {Live<Page<FailedItem>>} */
  const { data: page, zxid } = useLive(view('failed', { name, offset }))
  const may = useItemRights(name)
  const first = page?.rows[0]
  useCommands(first && commands.retry(name, first.id), first && commands.drop(name, first.id))
  const wasEmpty = useRef(false)
  wasEmpty.current ||= page?.total === 0
  if (!page?.total) return null // the queue's details read the same, and show a failure

  const questions = questionsFor(name, zxid)
  /** @type {Column<FailedItem>[]} */
  const columns = [
    { title: 'Item', width: '28%', cell: i => html`<${Item} queue=${name} item=${i} />` },
    { title: 'Last failure', cell: i => html`<bdi>${i.reason || '–'}</bdi>` },
    { title: 'Attempts', width: 72, class: 'num', cell: i => count(i.attempts) },
    { title: 'Failed', width: 116, class: 'num', cell: i => html`<span><${Age} since=${i.since} /> ago</span>` },
  ]
  const actions = (/** @type {FailedItem} */ i) => html`<div class="line item-actions">
    ${may.retry && html`<${Action} onClick=${() => questions.retry(i)}>Retry…<//>`}
    <${Action} kind="danger" onClick=${() => questions.drop(i)}>Drop…<//>
  </div>`
  if (may.drop) columns.push({ title: 'Actions', width: 156, class: 'num', cell: actions })

  return html`<${BelowList} label="Failed items" late=${wasEmpty.current}>
    <div class="section">
      <h2>Failed items of <bdi>${name}</bdi></h2><span class="note">${count(page.total)}</span>
      ${may.retry && html`<${Action} kind="right" onClick=${questions.retryAll}>Retry all…<//>`}
    </div>
    <${Pager} page=${page} onMove=${setOffset} />
    <${Table} label="Failed" columns=${columns} rows=${page.rows} id=${(/** @type {FailedItem} */ i) => i.id} />
  <//>`
}
