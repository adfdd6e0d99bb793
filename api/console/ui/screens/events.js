import { html, useMemo } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { Head } from '../dialogs.js'
import { useEvents, watchOf } from '../eventlog.js'
import { date, plural, timeOfDay } from '../format.js'
import { escapePath } from '../live.js'
import { Empty, Failure, Filter, Finding, Flag, Missing, Name, PathForm } from '../parts.js'
import { places, Places, waysFrom } from '../places.js'
import { go, href } from '../route.js'
import { Table } from '../table.js'

/** @type {Column<Change>[]} */
const columns = [
  { title: 'Time', width: 84, cell: e => (e.time ? html`<time datetime=${e.time} title=${date(e.time)}>${timeOfDay(e.time)}</time>` : '–') },
  { title: 'Position', width: 112, class: 'm', cell: e => e.zxid },
  { title: 'Event', width: 104, cell: e => e.type },
  { title: 'Node', width: '42%', class: 'm', cell: e => html`<a class="cut" href=${href('tree', e.path)}><${Name} text=${e.path} /></a>` },
  { title: 'Data', class: 'm', cell: e => (e.omitted ? html`<i class="dim">value not available</i>` : e.data && html`<div class="cut dim">${e.data}</div>`) },
]

/** @param {{after: string, until: string}} props */
const Gap = ({ after, until }) => html`<p class="gap"><${Flag} kind="warn">
  Events may be missing here: the member’s history no longer has those after position ${after}, up to ${until}.
<//></p>`

/** @param {{span: import('../eventlog.js').Span}} props */
const Rows = ({ span: { rows, total } }) => rows.length > 0 && html`
  <${Table} label="Events, newest first" columns=${columns} rows=${rows} id=${({ key = 0 }) => String(key)} />
  ${total > rows.length && html`<p class="note gap">Not shown: ${plural(total - rows.length, 'older event')}. A filter searches them too.</p>`}`

function Stream({ path = '' }) {
  const watch = useMemo(() => watchOf(path), [])
  const { spans, more, problem, start, position } = useEvents(path, watch)
  const [filter, paused] = [watch.filter.value, watch.paused.value]
  places.use()
  useCommands(!!position && {
    title: 'Continue from here', url: `/v1/watch${escapePath(path)}?since=${position}`, stream: true, coord: coord.watch(path, position),
    go: golang`events := client.Watch(ctx, ${path}, coord.Recursive(), coord.Since(${BigInt(position)}))`,
  })

  const total = spans.reduce((sum, span) => sum + span.total, 0)
  const endBefore = (i = 0) => spans[i + 1]?.next ?? start
  const hasGap = (i = 0) => !more && spans[i].after !== endBefore(i)
  const incomplete = spans.some((_, i) => hasGap(i))
  const counted = more ? 'Reading the member’s history…'
    : `${incomplete ? 'At least ' : ''}${plural(total, 'event')} after position ${start}${incomplete ? '; some may be missing' : ''}.`

  function failure() {
    if (problem?.status === 403 && waysFrom(path).length > 0) return html`<p class="dim pager">You may not watch this path, but you have rights below it.</p>`
    if (problem?.code !== 'cluster_changed') return problem && html`<${Failure} problem=${problem} />`
    return html`<${Finding} kind="warn" title="The member is behind this list"><p class="dim">The list continues when the member has reached position ${position}.</p><//>`
  }
  function nothing() {
    if (problem) return problem.status === 403 && html`<${Places} screen="events" />`
    if (!position || more) return html`<${Missing} />`
    if (filter.trim()) return html`<${Empty} title="No event matches the filter${paused ? '' : ' yet'}" />`
    return !incomplete && html`<${Empty} title="No event yet" command=${coord.set(path.replace(/\/?$/, '/hello'), 'world')} />`
  }

  return html`
    <div class="tools">
      <${PathForm} label="Below this path" path=${path} button="Watch" onSubmit=${(to = '') => go('events', to)} />
      <${Filter} label="Filter by path or event" value=${filter} onInput=${(text = '') => watch.filter.set(text)} />
      <button class="btn ${paused ? 'main' : ''}" onClick=${() => watch.paused.set(!paused)}>${paused ? 'Resume' : 'Pause'}</button>
      ${position && html`<span class="note right">${counted}${paused && ` Paused at ${position}. Resume continues from there.`}</span>`}
    </div>
    ${failure()}
    ${!total && nothing()}
    ${spans.map((span, i) => html`<div key=${span.after}>
      <${Rows} span=${span} />${hasGap(i) && html`<${Gap} after=${endBefore(i)} until=${span.after} />`}
    </div>`)}`
}

export const Events = ({ name = '' }) => html`<div class="pane events"><${Head}>Live events<//><${Stream} key=${name} path=${name.replace(/^\/?/, '/')} /></div>`
