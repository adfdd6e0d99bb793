// Starts a new application. It is only a draft until its first version is saved.
import { html } from '../../shared/preact.js'
import { ask } from '../../dialogs.js'
import { Action } from '../../parts.js'
import { go, href } from '../../route.js'
import { failure } from '../../socket.js'
import { configURL, readConfig } from './commit.js'
import { unsavedApps } from './draft.js'

/**
 * Returns the empty configuration, or why the user can't create it.
 * @type {(app: string) => Promise<Answer<any>>}
 */
async function checkNew(app) {
  if (!/^[^./][^/]*$/.test(app)) {
    return failure(400, 'bad_path', 'Enter a name that has no slash, and doesn’t begin with a dot')
  }

  const read = await readConfig(app)
  if (read.problem) return read

  // An empty node may have been created in advance, for a quota or an ACL.
  const exists = read.data.version > 0 || Object.keys(read.data.values).length > 0
  if (exists) return failure(409, 'node_exists', `The application ${app} exists already`)
  if (read.data.may_add) return read

  const detail = `You may not create the application ${app}`
  return { status: 403, problem: { status: 403, code: 'denied', detail, path: `/config/${app}` } }
}

const askForName = () => ask({
  title: 'New application',
  text: 'Programs read their configuration by this name. Nothing is stored until you save a value.',
  fields: ['Name'],
  button: 'Continue',
  command: v => ({ title: 'Show the values', url: configURL(v.Name.trim()) }),
  run: (_command, _progress, v) => checkNew(v.Name.trim()),
  done: config => `Add the first key of ${config.app}`,
  onDone: config => go('config', config.app),
})

export const NewApplication = () => html`<${Action} onClick=${askForName}>New application…<//>`

/**
 * Links to the drafts that have no row in the list, such as that of a new application.
 * @param {{page: Page<Version>}} props
 */
export function UnlistedDrafts({ page }) {
  const apps = unsavedApps().filter(app => !page.rows.some(row => row.app === app))
  return apps.length > 0 && html`<p class="tools">
    <span class="tag">unsaved</span>
    ${apps.map(app => html`<a href=${href('config', app)}><bdi>${app}</bdi></a>`)}
  </p>`
}
