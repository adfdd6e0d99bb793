// Nodes that are values of a configuration. The console changes them by a commit, so that each change is a version.
import { coord } from '../cli.js'
import { golang } from '../commands.js'
import { eventual, nodeURL, useLive } from '../live.js'
import { failure, send } from '../socket.js'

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

/** @type {(path: string, value: string | null, comment?: string) => Command} */
export function committing(path, value, comment = '') {
  const [, , app, key] = path.split('/')
  return {
    method: 'PUT', url: `/v1/config/${encodeURIComponent(app)}?merge`, body: JSON.stringify({ values: { [key]: value }, comment }),
    ...(value === null
      ? { title: 'Delete it in a new version', coord: coord.deleteValues(app, [key], comment), go: golang`version, err := config.Delete(ctx, client, ${app}, []string{${key}})` }
      : { title: 'Set a value in a new version', coord: coord.setValues(app, [`${key}=${value}`], comment), go: golang`version, err := config.Set(ctx, client, ${app}, map[string]string{${key}: ${value}})` }),
  }
}

/**
 * Sends a commit if the key still has the ETag, or without one if the key doesn't exist. A commit can only have a condition
 * on the whole configuration. If that fails, nothing was changed, and the key is checked again.
 * @type {(command: Command, path: string, etag?: string) => Promise<Answer<any>>}
 */
export async function commit(command, path, etag) {
  const app = await send({ url: nodeURL(path.replace(/\/[^/]*$/, '')) })
  if (app.problem) return app
  let whole = app.data.stat.etag // that of the configuration, unless a value was written without a commit
  for (let tries = 1; ; tries++) {
    const key = await send({ url: nodeURL(path) })
    if (key.problem && (etag || key.status !== 404)) return key
    if (key.data?.stat.etag !== etag) return etag ? failure(412, 'bad_version', `${path} has changed meanwhile`) : failure(409, 'node_exists', `${path} exists`)
    const answer = await send({ ...command, if_match: `"${whole}"` })
    if (answer.status !== 412 || tries === 5) return answer
    whole = answer.problem?.current?.etag ?? whole
  }
}
