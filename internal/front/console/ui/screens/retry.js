// Retries all failed items of a queue.
import { count, plural, sentence } from '../format.js'
import { sleep, view } from '../live.js'
import { failure, send } from '../socket.js'

/**
 * Retries the items that had failed when a dialog counted them, at a zxid. So an item that fails
 * again isn't retried twice. It stops once progress returns false.
 * @param {string} name
 * @param {{total: number, zxid: string}} shown
 * @param {(id: string) => Command} retry
 * @param {(text: string) => boolean} progress
 * @returns {Promise<Answer<{retried: number}>>}
 */
export async function retryAll(name, { total, zxid }, retry, progress) {
  let retried = 0
  const stopped = failure(0, 'stopped', '')

  /** @type {(problem: Problem) => Answer<never>} */
  function end(problem) {
    const detail = `${plural(retried, 'item')} retried; the others remain failed. ${sentence(problem.detail)}`
    return { status: problem.status, problem: { ...problem, detail } }
  }

  /** @type {(call: Call) => Promise<Answer<any>>} */
  async function step(call) {
    while (progress(`${count(retried)} of ${plural(total, 'item')} retried`)) {
      const answer = await send(call)
      if (answer.status !== 429) return answer
      await sleep(1000) // the account's rate; nothing was changed
    }
    return stopped
  }

  /** @type {string[]} */
  const ids = []
  let from = ''
  do {
    /** @type {Live<{rows: Child[], next?: string}>} */
    const { data, problem } = await step({ url: view('children', { name: `/queues/${name}/failed`, from, limit: 200 }) })
    if (problem) return end(problem)
    ids.push(...(data?.rows ?? []).filter(child => BigInt(child.mzxid ?? 0) <= BigInt(zxid)).map(child => child.name))
    from = data?.next ?? ''
  } while (from && ids.length < total) // consumers may keep adding failed items

  for (const id of ids) {
    const { problem } = await step(retry(id))
    if (!problem) retried++
    else if (problem.code !== 'no_node') return end(problem) // else another client has retried or dropped it
  }
  return { status: 200, data: { retried } }
}
