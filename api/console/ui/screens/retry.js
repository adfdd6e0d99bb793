// Retries all failed items of a queue.
import { count, plural, sentence } from '../format.js'
import { nodeURL, sleep, view } from '../live.js'
import { failure, send } from '../socket.js'

// Limits of one transaction, so that other requests needn't wait long.
const batchItems = 500
const batchBytes = 256 << 10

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

  /**
   * Retries the first of some items in one transaction. after is the id before them.
   * @type {(after: string, some: string[]) => Promise<{done: number, problem?: Problem}>}
   */
  async function together(after, some) {
    const query = new URLSearchParams({ children: '', stat: 'true', data: 'true', after, limit: `${some.length}` })
    const page = await step({ url: `${nodeURL(`/queues/${name}/failed`)}?${query}` })

    const ops = []
    let done = 0
    let bytes = 0
    for (const { name: id, stat, data, data_base64 } of page.data?.children ?? []) {
      bytes += stat?.data_length
      if (id !== some[done] || !stat || bytes > batchBytes) break
      ops.push({ op: 'delete', path: `/queues/${name}/failed/${id}`, if_match: stat.etag, recursive: true })
      ops.push({ op: 'create', path: `/queues/${name}/items/${id}`, data, data_base64 })
      done++
    }
    const { problem } = done ? await step({ method: 'POST', url: '/v1/txn', body: JSON.stringify({ ops }) }) : page
    return { done: problem ? 0 : done, problem }
  }

  // A rate would make the account's other writes wait for a whole transaction.
  const { data: caller } = await step({ url: '/v1/whoami' })
  const hasNoRate = caller && !caller.account?.rate && !caller.account?.limits.byte_rate.limit

  // Transactions double in size while they succeed. After a refusal, the next item gets a request
  // of its own, which decides whether to go on. Twin: settleEach of the command.
  for (let i = 0, batch = 1; i < ids.length; ) {
    if (batch > 1) {
      const { done, problem } = await together(ids[i - 1], ids.slice(i, i + batch))
      if (problem?.code === 'outcome_unknown') return end(problem)
      i += done
      retried += done
      batch = Math.min(2 * done, batchItems)
      continue
    }

    const { problem } = await step(retry(ids[i++]))
    if (problem?.code === 'no_node') continue // another client has retried or dropped it
    if (problem) return end(problem)
    retried++
    batch = hasNoRate ? 2 : 1
  }
  return { status: 200, data: { retried } }
}
