// Keeps the data on the screen current. The page repeats each read; the member sends a body only if it has changed.
import { useLayoutEffect, useState } from './shared/preact.js'
import { isHome } from './home.js'
import { authorization, connected, send } from './socket.js'
import { Store } from './store.js'

/** @type {Set<() => void>} */
const pausing = new Set()
let refreshes = 0

/** Repeats all reads now. */
export function refresh() {
  refreshes++
  for (const wake of [...pausing]) wake()
}
connected.listeners.add(refresh)
authorization.listeners.add(refresh)
document.addEventListener('visibilitychange', refresh)

/** @type {(ms: number) => Promise<void>} */
const pause = ms => new Promise(resolve => {
  const timer = setTimeout(wake, ms)
  function wake() {
    clearTimeout(timer)
    pausing.delete(wake)
    resolve()
  }
  pausing.add(wake)
})

/** @type {(ms: number) => Promise<void>} */
export const sleep = ms => new Promise(resolve => setTimeout(resolve, ms))

export const isRefusal = (/** @type {{status: number} | undefined} */ a) => a?.status === 401 || a?.status === 403

/**
 * Waits until a refused read may succeed, because the user has other rights at its path than were
 * tried, and returns their tag. Each refusal is a line of the audit log, while asking for the rights
 * isn't. They don't decide every read, so the wait also ends after five minutes.
 * @type {(path: string | undefined, tried: string, waits: () => boolean) => Promise<string>}
 */
async function awaitRights(path, tried, waits) {
  for (const end = performance.now() + 300_000; waits() && performance.now() < end;) {
    await pause(document.hidden ? 15_000 : 2000)
    if (!waits() || !pulse.value.admitted) continue

    /** @type {Answer<Rights>} */
    const { data: r, tag = '' } = await send({ url: view('rights', { name: path || '/' }) })
    if (!r) continue
    const mayRead = r.administrator || (r.perms.includes('r') && !r.denied_by_acl.includes('r'))
    if (mayRead && tag !== tried) return tag
    if (!mayRead) tried = ''
  }
  return tried
}

/**
 * Repeats a read and reports each new answer, until the returned function is called.
 * @param {() => string} url
 * @param {(answer: Answer<any>) => void} report
 * @param {number} period in milliseconds
 */
export function follow(url, report, period = 1000) {
  let stopped = false
  async function repeat() {
    /** @type {Answer<any> | undefined} */
    let last
    let tried = '' // the tag of the rights with which a refused read was last repeated
    while (!stopped) {
      const [start, before, caller] = [performance.now(), refreshes, authorization.value]
      const answer = await send({ url: url(), unless: last?.tag })
      if (stopped || caller !== authorization.value) continue
      if (answer.status !== 0 && answer.status !== 304) report((last = answer))
      const waits = () => !stopped && before === refreshes
      if (isRefusal(last)) {
        tried = await awaitRights(last?.problem?.path, tried, waits)
      } else {
        tried = ''
        const usual = period + Math.min(3 * (performance.now() - start), 1000) // less load for a busy member
        if (waits()) await pause(document.hidden ? 15_000 : usual)
      }
    }
  }
  repeat()
  return () => void (stopped = true)
}

/**
 * Returns the current answer for a URL. After the URL has changed, the old answer stays until the new one arrives.
 * @param {string | false | undefined} url
 * @returns {Live<any> & {loading: boolean}}
 */
export function useLive(url, period = 1000) {
  const [last, setLast] = useState({ url: '', answer: {} })
  useLayoutEffect(() => {
    if (url) return follow(() => url, answer => setLast({ url, answer }), period)
    setLast({ url: '', answer: {} })
  }, [url])
  return { ...(url && last.answer), loading: last.url !== url }
}

/**
 * Returns the URL of a read that works without a leader. The pulse shows whether such reads are current.
 * @type {(path: string, query?: Record<string, string | number | undefined>) => string}
 */
export function eventual(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value)
  return `${path}?consistency=eventual` + given.map(([name, value]) => `&${name}=${encodeURIComponent(value ?? '')}`).join('')
}

/** @type {typeof eventual} */
export const view = (name, query) => eventual('/ui/views/' + name, query)
export const escapePath = (/** @type {string} */ path) => path.split('/').map(encodeURIComponent).join('/')
export const nodeURL = (path = '') => '/v1/nodes' + escapePath(path)

export const pulse = new Store(/** @type {Pulse} */ ({ member: location.host, now: Date.now(), current: true, lab: false, admitted: true }))
/** The member's time, once a second. */
export const clock = new Store(Date.now())
/** The time since which the data may be old; 0 while it is current. */
export const oldSince = new Store(0)
/** Until the data has been current once, its age is unknown. */
export const wasCurrent = new Store(false)
/** Why the member has refused the user's token. */
export const signedOut = new Store('')

let offset = 0 // of the member's clock
let confirmed = Date.now()
let shown = Date.now() // a hidden page asks too rarely to notice silence
let wasConnected = false

function tick() {
  if (document.hidden) shown = Date.now()
  wasConnected ||= connected.value
  const old = !pulse.value.current || (wasConnected && !connected.value) || Date.now() - Math.max(confirmed, shown) > 5000
  oldSince.set(old ? confirmed + offset : 0)
  clock.set(Date.now() + offset)
}
setInterval(tick, 1000)
connected.listeners.add(tick)

follow(() => '/ui/views/pulse', ({ data, problem }) => {
  if (problem?.status === 401) {
    signedOut.set(problem.detail)
    authorization.set('')
  }
  if (!data || !isHome(data)) return // a new member may have joined its cluster by now
  offset = data.now - Date.now()
  if (data.current) {
    confirmed = Date.now()
    wasCurrent.set(true)
  }
  const wasAdmitted = pulse.value.admitted
  pulse.set(data)
  if (data.admitted && !wasAdmitted) refresh()
  tick()
})
