import { html, useLayoutEffect, useRef, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { Head } from '../dialogs.js'
import { date, plural, timeOfDay } from '../format.js'
import { escapePath, follow, view } from '../live.js'
import { Empty, Failure, Filter, Finding, Missing, Name, PathForm } from '../parts.js'
import { places, Places, waysFrom } from '../places.js'
import { go, href } from '../route.js'
import { Table } from '../table.js'

const limit = 200

/** @typedef {{rows: (Change & {n: number})[], total: number, start?: string, next?: string, gap?: boolean, problem?: Problem}} Log */

/**
 * Follows the events below a path. After a pause or a lost connection, it continues at its position. A new filter reads the
 * member's history again, so it also finds events that have left the screen.
 * @type {(path: string, filter: string, paused: boolean) => Log}
 */
function useEvents(path, filter, paused) {
  const log = useRef(/** @type {Log} */ ({ rows: [], total: 0 }))
  const [, show] = useState(log.current)
  const update = (/** @type {Partial<Log>} */ change) => show((log.current = { ...log.current, ...change }))
  const applied = useRef(filter)
  useLayoutEffect(() => {
    if (paused) return
    if (applied.current !== filter) update({ rows: [], total: 0, next: log.current.start })
    applied.current = filter
    return follow(
      () => view('events', { name: path, filter, limit, since: log.current.next }),
      (/** @type {Answer<Log>} */ { data, problem }) => {
        if (problem?.code === 'history_gone' || problem?.code === 'cluster_changed') return update({ start: undefined, next: undefined, gap: true })
        if (!data) return update({ problem })
        const total = log.current.total + data.total
        const rows = [...data.rows.map((e, i) => ({ ...e, n: total - i })), ...log.current.rows].slice(0, limit)
        update({ rows, total, start: log.current.start ?? data.next, next: data.next, problem })
      },
    )
  }, [filter, paused])
  return log.current
}

/** @type {Column<Change>[]} */
const columns = [
  { title: 'Time', width: 84, cell: e => (e.time ? html`<time datetime=${e.time} title=${date(e.time)}>${timeOfDay(e.time)}</time>` : '–') },
  { title: 'Position', width: 112, class: 'm', cell: e => e.zxid },
  { title: 'Event', width: 104, cell: e => e.type },
  { title: 'Node', width: '42%', class: 'm', cell: e => html`<a class="cut" href=${href('tree', e.path)}><${Name} text=${e.path} /></a>` },
  { title: 'Data', class: 'm', cell: e => (e.omitted ? html`<i class="dim">value not available</i>` : e.data && html`<div class="cut dim">${e.data}</div>`) },
]

function Stream({ path = '' }) {
  const [filter, setFilter] = useState('')
  const [paused, setPaused] = useState(false)
  const { rows, total, start, next, gap, problem } = useEvents(path, filter, paused)
  places.use()
  const above = problem?.status === 403 && waysFrom(path).length > 0
  const shown = paused ? rows.filter(e => `${e.path}\n${e.type}`.toLowerCase().includes(filter.trim().toLowerCase())) : rows
  useCommands(!!next && {
    title: 'Continue from here', url: `/v1/watch${escapePath(path)}?since=${next}`, stream: true, coord: coord.watch(path, next),
    go: golang`events := client.Watch(ctx, ${path}, coord.Recursive(), coord.Since(${BigInt(next)}))`,
  })
  return html`
    <div class="tools">
      <${PathForm} label="Below this path" path=${path} button="Watch" onSubmit=${(to = '') => go('events', to)} />
      <${Filter} label="Filter by path or event" value=${filter} onInput=${setFilter} />
      <button class="btn ${paused ? 'main' : ''}" onClick=${() => setPaused(!paused)}>${paused ? 'Resume' : 'Pause'}</button>
      ${next && html`<span class="note right">
        ${paused ? `Paused at ${next}. Resume continues from there.` : `${plural(total, 'event')} after position ${start}${total > limit ? `; the newest ${limit} are shown` : ''}`}
      </span>`}
    </div>
    ${gap && html`<${Finding} kind="warn" title="Some events are missing"><p class="dim">The member’s history no longer had them.</p><//>`}
    ${above ? html`<p class="dim pager">You may not watch this path, but you have rights below it.</p>` : problem && html`<${Failure} problem=${problem} />`}
    ${shown.length ? html`<${Table} label="Events, newest first" columns=${columns} rows=${shown} id=${({ n = 0 }) => String(n)} />`
      : problem ? problem.status === 403 && html`<${Places} screen="events" />`
      : !next ? html`<${Missing} />`
      : filter ? html`<${Empty} title="No event matches the filter yet" />`
      : html`<${Empty} title="No event yet" command=${coord.set(path.replace(/\/?$/, '/hello'), 'world')} />`}`
}

export const Events = ({ name = '' }) => html`<div class="pane events"><${Head}>Live events<//><${Stream} key=${name} path=${name.replace(/^\/?/, '/')} /></div>`
