// The page's connection to the lab.
/** @import { Run, Scenario, Send } from './types.js' */
import { useEffect, useState } from './shared/preact.js'

const unreachable = 'The lab doesn’t answer, so this page shows its last state. Start it again with “coord lab”.'

/** @param {string} method @param {string} path @param {object} [body] */
async function ask(method, path, body) {
  const response = await fetch(path, { method, body: JSON.stringify(body) }).catch(() => Promise.reject(new Error(unreachable)))
  const answer = await response.json().catch(() => ({ detail: `${method} ${path}: status ${response.status}` }))
  if (!response.ok) throw new Error(answer.detail)
  return answer
}

/** Follows the lab's current run, and starts the first scenario if there is no run. */
export function useLab() {
  const [scenarios, setScenarios] = useState(/** @type {Scenario[]} */ ([]))
  const [run, setRun] = useState(/** @type {Run | null} */ (null))
  const [lost, setLost] = useState('')
  const [refused, setRefused] = useState('')

  async function follow() {
    const list = await ask('GET', 'scenarios')
    setScenarios(list)
    for (let /** @type {Run | undefined} */ known; ; ) {
      /** @type {Run | null} */
      const next = await ask('GET', known ? `run?id=${known.id}&after=${known.events.length}` : 'run')
      setLost('')
      if (!next) await ask('POST', 'run', { scenario: list[0].id, seed: 1 })
      else if (next.id !== known?.id) setRun((known = next))
      else if (next.events.length) setRun((known = { ...known, events: [...known.events, ...next.events] }))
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
  const send = (method, path, body) => ask(method, path, body).then(() => setRefused(''), (error) => setRefused(error.message))
  return { scenarios, run, send, problem: lost || refused }
}
