// The events below a path. A log outlasts its screen, so the user can visit a node and return.
import { useLayoutEffect } from './shared/preact.js'
import { follow, view } from './live.js'
import { authorization } from './socket.js'
import { Store } from './store.js'

const limit = 200 // rows of a span
const maxSpans = 5
const maxLogs = 10

/**
 * The events after one position and up to the next. total counts all, and rows has the newest.
 * @typedef {{after: string, next: string, total: number, rows: (Change & {key?: number})[]}} Span
 */

/**
 * spans has the newest first. Where two don't meet, the member's history has lost the events. more
 * says that the member has further events for the next request.
 * @typedef {{spans: Span[], more?: boolean, problem?: Problem}} Log
 */

/**
 * search has the events for the latest filter, which its key names.
 * @typedef {{all: Store<Log>, filter: Store<string>, paused: Store<boolean>, search?: {key: string, log: Store<Log>}}} Watch
 */

const newLog = () => new Store(/** @type {Log} */ ({ spans: [] }))

/** @type {Map<string, Watch>} by path, the latest last */
const watches = new Map()
authorization.listeners.add(() => watches.clear())

/** Returns the log of a path with its controls, as the user has left them. */
export function watchOf(path = '') {
  const watch = watches.get(path) ?? { all: newLog(), filter: new Store(''), paused: new Store(false) }
  watches.delete(path)
  watches.set(path, watch)
  if (watches.size > maxLogs) watches.delete([...watches.keys()][0])
  return watch
}

let lastKey = 0

/** @type {(spans: Span[], span: Span) => Span[]} */
function append(spans, { after, next, total, rows }) {
  const [head, ...older] = spans
  rows = rows.map(e => ({ ...e, key: ++lastKey }))
  if (head?.next !== after) return [{ after, next, total, rows }, ...spans]
  return [{ after: head.after, next, total: head.total + total, rows: [...rows, ...head.rows].slice(0, limit) }, ...older]
}

/**
 * Repeats a read of events. If the history moves on during a read, the next one reports the gap.
 * @type {(log: Store<Log>, query: () => Record<string, string | undefined>, add: (span: Span) => Span[]) => () => void}
 */
const followEvents = (log, query, add) => follow(() => view('events', { limit, ...query() }), ({ data, problem }) => {
  if (data) log.set({ spans: add(data).slice(0, maxSpans), more: data.more })
  else if (problem?.code !== 'history_gone') log.set({ ...log.value, problem })
})

/**
 * Returns what the page itself has of the matching events up to a position.
 * @type {(spans: Span[], filter: string, until: string) => Span[]}
 */
const known = (spans, filter, until) => spans.flatMap(span => {
  const after = span.total > span.rows.length ? span.rows[span.rows.length - 1].zxid : span.after
  if (BigInt(after) > BigInt(until)) return []
  const rows = span.rows.filter(e => BigInt(e.zxid) <= BigInt(until) && `${e.path}\n${e.type}`.toLowerCase().includes(filter))
  return { after, next: BigInt(span.next) < BigInt(until) ? span.next : until, total: rows.length, rows }
})

/**
 * Follows the events below a path, and returns those that match the filter, from start to position.
 * After a pause or a lost connection, it continues at its position. A filter reads the member's
 * history again, so it also finds events that have left the screen.
 * @type {(path: string, watch: Watch) => Log & {start?: string, position?: string}}
 */
export function useEvents(path, watch) {
  const [all, filter, paused] = [watch.all.use(), watch.filter.use().trim().toLowerCase(), watch.paused.use()]
  const [start, position] = [all.spans.at(-1)?.after, all.spans[0]?.next]
  const spansNow = () => watch.all.value.spans

  const stopped = paused && !!position
  useLayoutEffect(() => {
    if (stopped) return
    const query = () => ({ name: path, since: spansNow()[0]?.next })
    return followEvents(watch.all, query, span => append(spansNow(), span))
  }, [stopped])

  const key = `${start} ${filter}`
  if (watch.search?.key !== key) watch.search = { key, log: newLog() }
  const matching = watch.search.log
  const found = matching.use()
  const behind = !!filter && found.spans[0]?.next !== position
  useLayoutEffect(() => {
    if (!behind) return
    const since = () => matching.value.spans[0]?.next ?? start
    const query = () => ({ name: path, filter, since: since(), until: spansNow()[0].next })
    return followEvents(matching, query, span => {
      const { spans } = matching.value
      return append(spans.length ? spans : known(spansNow(), filter, span.after), span)
    })
  }, [matching, behind])

  const more = all.more && !paused
  if (!filter || !position) return { ...all, more, start, position }
  const problem = all.problem ?? found.problem
  if (!found.spans.length) return { spans: known(all.spans, filter, position), more: true, problem, start, position }
  return { spans: found.spans, more: more || found.more, problem, start, position }
}
