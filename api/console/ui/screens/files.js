// A subtree as a file, in the format of coord export and coord import.
import { html, useState } from '../shared/preact.js'
import { coord, prefix } from '../cli.js'
import { useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { home } from '../home.js'
import { escapePath } from '../live.js'
import { Action, Failure } from '../parts.js'
import { authorization, failure, notConnected, send, withHint } from '../socket.js'
import { askToApply } from './changes.js'

const maxUpload = 1 << 20 // as in view/upload.go
const exportURL = (path = '', format = '') => `/v1/export${escapePath(path)}?format=${format}&zookeeper&prefix_quotas`
export const nameOf = (path = '') => path.split('/').at(-1) || 'root'

/** @type {(path: string, extension: string, content: BlobPart) => void} */
export function saveFile(path, extension, content) {
  const url = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }))
  Object.assign(document.createElement('a'), { href: url, download: nameOf(path) + extension }).click()
  URL.revokeObjectURL(url)
}

/**
 * The page's socket carries only whole answers, and an export is a stream of any size.
 * @type {(path: string, format: string) => Promise<{problem?: Problem, large?: boolean}>}
 */
async function download(path, format) {
  const base = location.origin + prefix // fetch refuses the page's own URL if that has a password
  try {
    // A proxy may lead new connections to another cluster, while the socket stays with this one.
    const pulse = await fetch(base + '/ui/views/pulse?quick')
    if (!pulse.ok) return { problem: withHint(await pulse.json()) }
    if ((await pulse.json()).cluster !== home.value) return notConnected()

    const url = new URL(exportURL(path, format), location.origin)
    const headers = new Headers({ 'X-Coord-Path': url.pathname }) // or a proxy that decodes could change the name
    if (authorization.value) headers.set('Authorization', authorization.value)
    const answer = await fetch(base + url.pathname + url.search, { headers })
    if (!answer.ok) return { problem: withHint(await answer.json()) }
    const file = await answer.blob()
    saveFile(path, '.' + format, file)
    return { large: file.size > maxUpload }
  } catch {
    return failure(0, 'not_connected', 'the download has broken off, and nothing was saved')
  }
}

/** @type {(path: string, file: File | undefined, prune: boolean, tag?: string) => Command} */
const importing = (path, file, prune, tag = '') => ({
  title: 'Upload a subtree', method: 'POST',
  url: '/ui/views/import?' + new URLSearchParams({ path, file: file?.name ?? '', ...(prune && { prune: 'true' }), ...(tag && { apply: tag }) }),
  coord: coord.import(path, file?.name ?? 'FILE', prune, !tag),
})

/** Asks for a file, shows what it would change, and asks again. */
export function upload(path = '') {
  let [file, body] = [/** @type {File | undefined} */ (undefined), new Uint8Array()]
  const choose = (/** @type {Typing} */ e) => (file = e.currentTarget.files?.[0])

  /** @type {(difference: Upload, prune: boolean) => void} */
  const confirm = (difference, prune) => askToApply(difference, {
    title: `Apply ${file?.name} to ${path}?`, button: 'Apply', done: 'File applied', name: nameOf(path),
    request: tag => ({ ...importing(path, file, prune, tag), body }),
  })
  ask({
    title: `Upload a file to ${path}`, button: 'Compare', command: v => importing(path, file, !!v.prune),
    done: '', onDone: (d, v) => confirm(d, !!v.prune),
    text: html`You see the difference before anything changes.
      <label class="pager choose">YAML or JSON, as from a download or coord export<input type="file" name="file" required onInput=${choose} /></label>
      <label class="line pager" data-repeats><input type="checkbox" name="prune" />Delete or reset what the file doesn’t have</label>`,
    async run(command) {
      if (!file || file.size > maxUpload) return failure(413, 'too_large', 'the console uploads files of up to 1 MiB; use coord import')
      try {
        body = new Uint8Array(await file.arrayBuffer())
      } catch {
        return failure(400, 'bad_request', 'the file has changed or can’t be read; choose it again')
      }
      return send({ ...command, body })
    },
  })
}

export function Files({ path = '', mayUpload = false }) {
  const [{ busy, problem, large }, setState] = useState(/** @type {{busy?: boolean, problem?: Problem, large?: boolean}} */ ({}))
  useCommands({ title: 'Download the subtree', url: exportURL(path, 'yaml'), coord: coord.export(path) })
  async function get(format = '') {
    setState({ busy: true })
    setState(await download(path, format))
  }
  return html`
    <div class="tools" role="group" aria-label="The subtree as a file">
      ${['YAML', 'JSON'].map(f => html`<button class="btn" aria-label="Download as ${f}" disabled=${busy} onClick=${() => get(f.toLowerCase())}>
        <svg class="arrow" width="10" height="10" aria-hidden="true"><path d="M5 0v9M1 5l4 4 4-4" fill="none" stroke="currentColor" stroke-width="1.4" /></svg> ${f}</button>`)}
      ${mayUpload && html`<${Action} onClick=${() => upload(path)}>Upload…<//>`}
    </div>
    <div role="alert">${problem && html`<${Failure} problem=${problem} />`}
      ${large && html`<p class="note warn">The file is larger than 1 MiB, so the console can’t upload it. To apply it, use <code>coord import</code>.</p>`}</div>`
}
