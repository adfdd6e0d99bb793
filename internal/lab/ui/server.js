// The page's connection to the lab.
/** @import { Run, Scenario, Send } from './types.js' */
import { useEffect, useRef, useState } from './shared/preact.js'
import { about } from './events.js'

const unreachable = 'The lab doesn’t answer, so this page shows its last state. Start it again with “coord lab”.'

/** @typedef {{message: string, run?: string, waitsFor?: string}} Refusal */

/** @param {string} method @param {string} path @param {object} [body] */
async function ask(method, path, body) {
  const response = await fetch(path, { method, body: JSON.stringify(body) }).catch(() => Promise.reject(new Error(unreachable)))
  const answer = await response.json().catch(() => ({ detail: `${method} ${path}: status ${response.status}` }))
  if (!response.ok) throw Object.assign(new Error(answer.detail), { waitsFor: answer.waitsFor })
  return answer
}

/** Follows the lab's current run, and starts the first scenario if there is no run. */
export function useLab() {
  const [scenarios, setScenarios] = useState(/** @type {Scenario[]} */ ([]))
  const [run, setRun] = useState(/** @type {Run | null} */ (null))
  const [lost, setLost] = useState('')
  const [refusal, setRefusal] = useState(/** @type {Refusal | null} */ (null))
  const known = useRef(run)
  const changes = useRef({ queue: Promise.resolve(), lastStart: {} }).current
  const show = (/** @type {Run} */ next) => setRun((known.current = next))

  async function follow() {
    const list = await ask('GET', 'scenarios')
    setScenarios(list)
    // The first request asks for the whole run: waiting for an event would prolong an error.
    for (let first = true; ; first = false) {
      const old = known.current
      const query = old && !first ? `?id=${old.id}&after=${old.events.length}` : ''
      /** @type {Run | null} */
      const next = await ask('GET', 'run' + query)
      setLost('')
      if (old !== known.current) continue // the response to a change came first, and may be newer
      if (!next) await ask('POST', 'run', { scenario: list[0].id, seed: 1 })
      else if (first || next.id !== old?.id) show(next)
      else if (next.events.length) show({ ...old, events: [...old.events, ...next.events] })
    }
  }
  function connect() {
    follow().catch((error) => {
      setLost(error.message)
      setTimeout(connect, 1000)
    })
  }
  useEffect(connect, [])

  /** @type {Send} */
  async function change(method, path, body) {
    if (path === 'run' && body !== changes.lastStart) return // a later start replaces this run anyway
    try {
      /** @type {Run} */
      const next = await ask(method, path, body)
      if (next.id !== known.current?.id || next.events.length > known.current.events.length) show(next)
      setRefusal(null)
    } catch (/** @type {any} */ { message, waitsFor }) {
      if (message === unreachable) setLost(message)
      else setRefusal({ message, waitsFor, run: known.current?.id })
    }
  }
  /** Sends one change at a time, so that the last choice wins. @type {Send} */
  function send(method, path, body) {
    if (path === 'run') changes.lastStart = body
    return (changes.queue = changes.queue.then(() => change(method, path, body)))
  }

  const answered = refusal?.waitsFor && about(run?.events ?? [], 'answer', refusal.waitsFor)
  const refused = refusal?.run === run?.id && !answered && refusal?.message
  return { scenarios, run, send, problem: lost || refused, forgetRefusal: () => setRefusal(null) }
}
