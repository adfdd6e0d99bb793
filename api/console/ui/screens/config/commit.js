// Saves changes of a configuration as one version.
import { coord } from '../../cli.js'
import { golang } from '../../commands.js'
import { failure, send } from '../../socket.js'

const maxTries = 5

export const configURL = (app = '') => '/v1/config/' + encodeURIComponent(app)
export const readConfig = (app = '') => send({ url: '/ui/views/application?name=' + encodeURIComponent(app) })

/**
 * Returns the value of a key, or null. A key may have the name of something that objects inherit.
 * @type {(config: Config, key: string) => string | null}
 */
export const valueOf = ({ values }, key) => (Object.hasOwn(values, key) ? values[key] : null)

/**
 * The request has only the changed keys, so all other values keep their bytes. With a base, it
 * fails if the configuration has changed since.
 * @type {(app: string, changes: Omit<Difference, 'from'>[], comment?: string, base?: Config) => Command}
 */
export function committing(app, changes, comment = '', base = undefined) {
  const keys = changes.map(c => c.key)
  const values = Object.fromEntries(changes.map(c => [c.key, c.to]))
  const condition = base && (base.etag ? { if_match: base.etag } : { if_none_match: '*' })
  const body = JSON.stringify({ values, comment })
  const call = { method: 'PUT', url: configURL(app) + '?merge', body, ...condition }

  if (changes.every(c => c.to === null)) {
    const list = keys.map(key => golang`${key}`).join(', ')
    return {
      ...call, title: 'Delete values in a new version',
      coord: coord.deleteValues(app, keys, comment, base?.version),
      go: golang`version, err := config.Delete(ctx, client, ${app}, ` + `[]string{${list}})`,
    }
  }

  // Two commands would make two versions, and --replace would delete the keys that others add.
  if (changes.some(c => c.to === null)) return { ...call, title: 'Set and delete values in a new version' }

  const assignments = changes.map(c => `${c.key}=${c.to}`)
  const pairs = changes.map(c => golang`${c.key}: ${c.to ?? ''}`).join(', ')
  return {
    ...call, title: 'Set values in a new version',
    coord: keys.some(key => key.includes('=')) ? '' : coord.setValues(app, assignments, comment, base?.version),
    go: golang`version, err := config.Set(ctx, client, ${app}, ` + `map[string]string{${pairs}})`,
  }
}

/**
 * Saves the changes if each key still has the value that the user has seen. A commit can only have
 * a condition on the whole configuration. If that fails, nothing was changed, and the keys are
 * checked again.
 * @type {(app: string, changes: Difference[], comment?: string) => Promise<Answer<any>>}
 */
export async function commit(app, changes, comment) {
  for (let tries = 1; ; tries++) {
    const read = await readConfig(app)
    if (read.problem) return read

    // A key has the wanted value already if the answer to an earlier save was lost.
    const stale = changes.find(c => ![c.from, c.to].includes(valueOf(read.data, c.key)))
    if (stale?.from === null) return failure(409, 'node_exists', `Not saved: ${stale.key} exists`)
    if (stale) return failure(412, 'bad_version', `Not saved: ${stale.key} has changed meanwhile`)

    const answer = await send(committing(app, changes, comment, read.data))
    if (answer.status !== 412 || tries === maxTries) return answer
  }
}
