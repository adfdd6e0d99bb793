// Deletes a subtree of any size.
import { count, plural, sentence } from '../format.js'
import { nodeURL, sleep } from '../live.js'
import { send } from '../socket.js'

const stepNodes = 1000 // far below the limit of a request, so that other writes needn't wait long

/** @type {Record<string, string>} */
const refusals = {
  not_empty: 'The subtree has new nodes. If it keeps growing, stop its writers, or run the command above',
  bad_version: 'The node has changed meanwhile',
}

/**
 * Deletes the subtree that a dialog has counted at a zxid, and no newer node. If that is too large
 * for one request, it deletes in steps, from the leaves up, as coord rm does. Each step checks the
 * top node. It stops once progress returns false.
 * @type {(shown: {top: TreeNode, nodes: number, zxid: string}, progress: (text: string) => boolean) => Promise<Answer<any>>}
 */
export async function prune({ top, nodes: total, zxid }, progress) {
  const url = '/ui/views/delete?' + new URLSearchParams({ path: top.path, mzxid: top.stat.mzxid, counted: zxid })
  const explained = (/** @type {Problem} */ problem) => refusals[problem.code] ?? sentence(problem.detail)

  const whole = await send({ method: 'POST', url, body: '{}' })
  if (!whole.problem) return whole
  if (whole.problem.code !== 'too_large') return { ...whole, problem: { ...whole.problem, detail: explained(whole.problem) } }
  let deleted = 0

  /** @type {(paths: string[]) => Promise<Problem | undefined>} */
  async function remove(paths) {
    for (;;) {
      if (!progress(`${count(deleted)} of ${plural(Math.max(total, deleted), 'node')} deleted`)) return { status: 0, code: 'stopped', detail: '' }
      const { data, problem } = await send({ method: 'POST', url, body: JSON.stringify({ parts: paths }) })
      if (!problem) return void (deleted += data.deleted)
      if (problem.status === 429) { // the account's rate; nothing was changed
        await sleep(1000)
        continue
      }
      const gone = problem.code === 'no_node' && problem.path !== top.path // another client has deleted a node
      if (!gone && problem.code !== 'too_large') return problem
      if (paths.length > 1) return (await remove(paths.slice(0, paths.length >> 1))) ?? remove(paths.slice(paths.length >> 1))
      if (gone) return
      /** @type {Live<{children: Child[]}>} */
      const page = await send({ url: `${nodeURL(paths[0])}?children&limit=${stepNodes}` })
      if (!page.data?.children.length) return page.problem ?? problem
      const failed = await remove(page.data.children.map(child => `${paths[0]}/${child.name}`))
      if (failed) return failed
    }
  }
  const problem = await remove([top.path])
  if (!problem) return { status: 200, data: { deleted } }
  return { status: problem.status, problem: { ...problem, detail: `${plural(deleted, 'node')} deleted, and the others remain. ${explained(problem)}` } }
}
