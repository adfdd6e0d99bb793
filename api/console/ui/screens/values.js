// Nodes that are values of a configuration. The console changes them by a commit, so that each change is a version.
import { eventual, nodeURL, useLive } from '../live.js'
import { commit, committing } from './config/commit.js'

/**
 * Returns the application that a node belongs to, "" for none, or undefined while that is unknown. An application needs a
 * history: programs such as Kafka keep plain nodes below /config, which a commit would damage.
 */
export function useApplication(path = '') {
  const app = path.match(/^\/config\/([^/]+)/)?.[1] ?? ''
  const { problem, loading } = useLive(app && eventual(nodeURL(`/config/${app}/.history`)))
  return app && (loading ? undefined : problem?.status === 404 ? '' : app)
}

/** Reports whether the path is that of a key of the application. */
export const isKey = (app = '', path = '') => !!app && /^\/config\/[^/]+\/[^/.][^/]*$/.test(path)

/** @type {(app: string, node: TreeNode) => boolean} */
export const isValue = (app, node) => isKey(app, node.path) && !node.stat.num_children && !node.data_base64

/** @type {(path: string, to: string | null, comment?: string) => Command} */
export function committingValue(path, to, comment) {
  const [, , app, key] = path.split('/')
  return committing(app, [{ key, to }], comment)
}

/** @type {(path: string, from: string | null, to: string | null, comment?: string) => Promise<Answer<any>>} */
export function commitValue(path, from, to, comment) {
  const [, , app, key] = path.split('/')
  return commit(app, [{ key, from, to }], comment)
}
