// The history of a configuration, and the rollback.
import { html, useState } from '../../shared/preact.js'
import { coord } from '../../cli.js'
import { golang, useCommands } from '../../commands.js'
import { ask } from '../../dialogs.js'
import { Differences } from '../../difference.js'
import { eventual, refresh, useLive } from '../../live.js'
import { Action, Age, Empty, Missing } from '../../parts.js'
import { send } from '../../socket.js'
import { configURL, readConfig } from './commit.js'

/** @type {(app: string, version: number, comment?: string, base?: Config) => Command} */
const rollback = (app, version, comment = '', base = undefined) => ({
  title: `Roll back to version ${version}`,
  method: 'POST', url: `${configURL(app)}/rollback`, body: JSON.stringify({ version, comment }),
  if_match: base?.etag,
  coord: coord.rollBack(app, version, comment, base?.version),
  go: golang`version, err := config.Rollback(ctx, client, ${app}, ${version})`,
})

/** Compares two versions. Without to, it shows what a rollback to from would change. */
function Changes({ app = '', from = 0, to = 0 }) {
  /** @type {Live<{changes: Difference[], direct_keys?: string[], direct_unnamed?: boolean}>} */
  const { data, problem } = useLive(eventual(`${configURL(app)}/diff`, { from, to }))
  if (!data) return html`<${Missing} problem=${problem} />`

  if (!to) return html`<${Differences} of=${data.changes.map(c => ({ key: c.key, from: c.to, to: c.from }))} />`

  return html`<${Differences} of=${data.changes} />
    ${data.direct_keys && html`
      <p class="note">Written directly before this version, not by its author: <bdi>${data.direct_keys.join(', ')}</bdi></p>`}
    ${data.direct_unnamed && html`<p class="note">Any of these may have been written directly before this version.</p>`}`
}

/** @type {(config: Config, version: number, onDone: () => void) => void} */
function confirmRollback(base, version, onDone) {
  const { app } = base
  ask({
    title: `Roll ${app} back to version ${version}?`,
    kind: 'review',
    text: html`Programs that follow this configuration get these changes at once, as a new version.
      <${Changes} app=${app} from=${version} />`,
    fields: ['Comment'], button: 'Roll back', done: 'Rolled back', onDone,
    command: v => rollback(app, version, v.Comment, base),
    async run(command) {
      const answer = await send(command)
      if (answer.problem?.status !== 412) return answer

      base = (await readConfig(app)).data ?? base
      refresh()
      answer.problem.detail = `Not rolled back: ${app} has changed meanwhile`
      answer.problem.hint = 'Look at the differences again before you roll back.'
      return answer
    },
  })
}

/** @param {{of: Version}} props */
export const Written = ({ of: v }) =>
  html`<${Age} since=${v.time} /> ago${v.author && html`, by <bdi>${v.author}</bdi>`}`

/**
 * The history can be read also if the current values can't, for example because they are too large.
 * @param {{app: string, config?: Config}} props
 */
export function Versions({ app, config }) {
  const url = configURL(app)
  const [chosen, choose] = useState(0)
  /** @type {Live<{versions: Version[], direct?: Difference[]}>} */
  const { data, problem } = useLive(eventual(`${url}/history`))
  const earlier = chosen || data?.versions[data.direct ? 0 : 1]?.version
  useCommands(
    {
      title: 'List the versions', url: `${url}/history`, coord: coord.versions(app),
      go: golang`versions, err := config.History(ctx, client, ${app})`,
    },
    !!earlier && {
      title: `Show what has changed since version ${earlier}`, url: `${url}/diff?from=${earlier}`,
      coord: coord.changesSince(app, earlier),
      go: golang`old, err := config.At(ctx, client, ${app}, ${earlier})\nchanges := config.Diff(old, current)`,
    },
    !!earlier && rollback(app, earlier),
  )
  if (!data) return html`<${Missing} problem=${problem} />`
  if (!data.versions.length) return html`<${Empty} title="This application has no versions" />`

  return html`<ol class="box entries versions" aria-label="Versions">
    ${data.direct && html`<li key="direct">
      <div class="line">Written directly to the nodes<span class="tag right">current</span></div>
      <${Differences} of=${data.direct} />
    </li>`}
    ${data.versions.map((v, i, all) => {
      const current = i === 0 && !data.direct
      const open = chosen ? v.version === chosen : current
      return html`<li key=${v.version}>
        <div class="line">
          <button class="link" aria-expanded=${open} onClick=${() => choose(v.version)}>
            Version ${v.version}
          </button>
          <span class="note cut"><${Written} of=${v} /></span>
          ${current ? html`<span class="tag right">current</span>` : config?.may_write && html`
            <${Action} kind="right" onClick=${() => confirmRollback(config, v.version, () => choose(0))}>
              Roll back…
            <//>`}
        </div>
        <p>${v.rolled_back_to && `Restores version ${v.rolled_back_to}. `}${v.comment}</p>
        ${open && (all[i + 1]
          ? html`<${Changes} app=${app} from=${all[i + 1].version} to=${v.version} />`
          : html`<p class="note">There is no earlier version to compare.</p>`)}
      </li>`
    })}
  </ol>`
}
