// The screen of one application: its values, or its history.
import { html, useLayoutEffect, useState } from '../../shared/preact.js'
import { coord } from '../../cli.js'
import { golang, useCommands } from '../../commands.js'
import { Head } from '../../dialogs.js'
import { count, plural } from '../../format.js'
import { useLive, view } from '../../live.js'
import { Finding, Missing } from '../../parts.js'
import { href } from '../../route.js'
import { configURL, valueOf } from './commit.js'
import { dropEdits, effectOf, isUnsaved, useDraft } from './draft.js'
import { Keys } from './keys.js'
import { Versions, Written } from './versions.js'

export const Unsaved = ({ app = '' }) => isUnsaved(app) && html`<span class="tag">unsaved</span>`

const maxNamed = 20

/** @param {{app: string, keys: string[]}} props */
const LeftOut = ({ app, keys }) => html`
  <${Finding} kind="warn" title="This configuration leaves out ${plural(keys.length, 'key')}">
    <p>${keys.slice(0, maxNamed).map((key, i) => html`${i > 0 && ', '}
      <a class="m" href=${href('tree', `/config/${app}/${key}`)}><bdi>${key}</bdi></a>`)}
      ${keys.length > maxNamed && `, and ${count(keys.length - maxNamed)} more`}</p>
    <p class="dim">A node that isn’t UTF-8 text, or has children, is no value. Programs don’t get it,
      ${' '}and the history shows it as deleted. A save leaves it alone; change or delete it in the tree.</p>
  <//>`

export function Application({ app = '', history = false }) {
  /** @type {Live<Config>} */
  const { data: config, problem } = useLive(view('application', { name: app }))
  const draft = useDraft(app)
  const [filter, onFilter] = useState('')
  useCommands({
    title: 'Show the values', url: configURL(app), coord: coord.values(app),
    go: golang`current, err := config.Get(ctx, client, ${app})`,
  })

  // An edit without an effect would turn into a conflict with the next change of its key.
  useLayoutEffect(() => {
    if (config) dropEdits(app, (key, edit) => key !== draft.open && !effectOf(edit, valueOf(config, key)))
  }, [config, draft])

  return html`<div class="pane application">
    <${Head}><a href=${href('config')}>Configuration</a><span class="dim"> / </span><bdi>${app}</bdi><//>
    <nav class="tabs" aria-label="Application">
      <a href=${href('config', app)} aria-current=${!history}>Values<${Unsaved} app=${app} /></a>
      <a href=${href('config', app + '/history')} aria-current=${history}>History</a>
      ${!!config?.version && html`
        <span class="note cut right">Version ${config.version}, <${Written} of=${config} /></span>`}
    </nav>
    ${config?.left_out && html`<${LeftOut} app=${app} keys=${config.left_out} />`}
    ${history ? html`<${Versions} app=${app} config=${config} />`
      : config ? html`<${Keys} ...${{ config, draft, filter, onFilter }} />`
      : html`<${Missing} problem=${problem} />`}
  </div>`
}
