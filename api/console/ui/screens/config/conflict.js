// Somebody else's change of a key that the user has edited.
import { html } from '../../shared/preact.js'
import { Differences } from '../../difference.js'
import { eventual, nodeURL, useLive } from '../../live.js'
import { Flag } from '../../parts.js'
import { configURL } from './commit.js'

// For a key's history, the member reads all versions. A new value makes a new Conflict anyway.
const period = 60_000

/**
 * Returns the version that has given a key its value, if that is known. The history can list a
 * direct write to the node under a later version, whose author hasn't made it.
 * @type {(app: string, key: string, value: string | null) => KeyVersion | undefined}
 */
function useOrigin(app, key, value) {
  /** @type {Live<{versions: KeyVersion[]}>} */
  const history = useLive(eventual(`${configURL(app)}/history`, { key }), period)
  /** @type {Live<TreeNode>} */
  const node = useLive(value !== null && eventual(nodeURL(`/config/${app}/${key}`)), period)

  const last = history.data?.versions[0]
  if (!last || last.value !== value) return undefined
  const wrote = value === null ? last.deleted > 0 : last.zxid === node.data?.stat.mzxid
  return wrote ? last : undefined
}

/**
 * @typedef {object} Props
 * @property {string} app
 * @property {string} name
 * @property {string | null} from
 * @property {string | null} to
 * @property {() => void} onKeep
 * @property {() => void} onDrop
 */

/** @param {Props} props */
export function Conflict({ app, name, from, to, onKeep, onDrop }) {
  const origin = useOrigin(app, name, to)
  const verb = to === null ? 'deleted' : from === null ? 'added' : 'changed'
  return html`<div class="theirs">
    <p role="alert"><${Flag} kind="warn"><span>
      <bdi>${origin?.author || 'Somebody else'}</bdi> has ${verb} this value
      ${origin && ` in version ${origin.version}`}${origin?.comment && html`: <q>${origin.comment}</q>`}
    </span><//></p>
    <${Differences} of=${[{ key: '', from, to }]} />
    <div class="tools">
      <button class="btn" onClick=${onKeep}>Keep mine</button>
      <button class="btn" onClick=${onDrop}>Take theirs</button>
      ${to !== null && html`
        <span class="note">To have both, add their change to your value, and keep that.</span>`}
    </div>
  </div>`
}
