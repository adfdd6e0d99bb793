// Edits the data of a node, and saves it by compare-and-set.
import { html, useLayoutEffect, useMemo, useRef, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang } from '../commands.js'
import { asText, editable, tokensOf } from '../data.js'
import { announce } from '../dialogs.js'
import { Differences } from '../difference.js'
import { nodeURL } from '../live.js'
import { Action, Failure, Finding, Flag } from '../parts.js'
import { failure, send } from '../socket.js'
import { addDrafts } from '../unsaved.js'
import { commitValue, isValue } from './values.js'

// A browser needs seconds to lay out a mebibyte of text.
export const maxLines = 1000
const maxCharacters = 80_000

/**
 * Unsaved edits by path. They outlast a visit to another node or screen.
 * @type {Map<string, {base: TreeNode, text: string}>}
 */
export const drafts = new Map()
addDrafts({ list: () => [...drafts].map(([name, { text }]) => ({ name, text })), clear: () => drafts.clear() })

/** @type {(node: TreeNode) => Command} */
export const saving = ({ path, stat }) => ({
  title: 'Change it if nobody else has', method: 'PUT', url: nodeURL(path), if_match: `"${stat.etag}"`, stdin: true,
  coord: coord.setFromFile(path, stat.version),
  go: golang`node, err = client.Set(ctx, ${path}, data, coord.IfMatch(node))`,
})

/**
 * Numbered lines.
 * @param {{label: string, text: string}} props
 */
export const Code = ({ label, text }) => useMemo(() => {
  const shown = text.split('\n', maxLines).join('\n').slice(0, maxCharacters)
  return html`
    <div class="code m" tabindex="0" role="group" aria-label=${label}>
      ${shown.split('\n').map(line => html`<div>${line}</div>`)}
    </div>
    ${shown.length < text.length && html`<p class="note pager">Only a part of the data is shown.</p>`}`
}, [text])

/**
 * Their changes have their own list, because among many of the user's they would be overlooked.
 * @param {{base: TreeNode, theirs: TreeNode, text: string, versioned: boolean}} props
 */
function Conflict({ base, theirs, text, versioned }) {
  const [from, to] = useMemo(() => [editable(base).text, editable(theirs).text], [theirs])

  // The editor's text hides line endings, and the spaces in a line of JSON.
  const hidden = from === to && base.data !== theirs.data
  const change = hidden ? { from: base.data, to: theirs.data } : { from, to }
  return html`<div class="conflict">
    <div>
      <h2>Their changes${!versioned && `, up to version ${theirs.stat.version}`}</h2>
      <${Differences} label="Their changes" of=${[change]} />
    </div>
    <div>
      <h2>What your save would change</h2>
      <${Differences} label="Your save" of=${[{ from: to, to: text }]} />
    </div>
  </div>`
}

/**
 * Says how the text of an editor will be saved, or what is wrong with it.
 * @param {{form: ReturnType<typeof editable>, text: string, invalid: boolean, versioned: boolean}} props
 */
export function FormNotes({ form, text, invalid, versioned }) {
  const wasJSON = useMemo(() => /^\s*[{[]/.test(form.text) && !!tokensOf(form.text), [form])
  if (invalid) {
    return html`<${Flag} kind="bad">Each byte needs two hex digits${versioned && ', and a value must be UTF-8'}<//>`
  }
  if (wasJSON && !tokensOf(text)) return html`<${Flag} kind="warn">No longer valid JSON<//>`
  return form.indented && html`<span class="note right">Indented for editing. It is saved on one line, as it was.</span>`
}

/** @param {{path: string, node: TreeNode, app: string, onClose: () => void}} props */
export function Editor({ path, node, app, onClose }) {
  const [base] = useState(drafts.get(path)?.base ?? node)
  const form = useMemo(() => editable(base), [])
  const [text, setText] = useState(drafts.get(path)?.text ?? form.text)
  // A save replaces only a version that the user has seen: base, or theirs after a conflict.
  const [{ theirs, problem, busy }, setState] = useState(/** @type {{theirs?: TreeNode, problem?: Problem, busy?: boolean}} */ ({}))
  const versioned = isValue(app, base)
  const [comment, setComment] = useState('')
  const body = useMemo(() => (versioned ? asText(form.encode(text)) : form.encode(text)), [text, versioned])
  const area = useRef(document.body)
  useLayoutEffect(() => area.current.focus(), [])
  const alert = useRef(document.body)
  useLayoutEffect(() => void (theirs && alert.current.scrollIntoView()), [theirs])

  function onInput(/** @type {Typing} */ e) {
    setText(e.currentTarget.value)
    drafts.set(path, { base, text: e.currentTarget.value })
  }
  function close() {
    drafts.delete(path)
    onClose()
  }
  async function save() {
    setState({ theirs, busy: true })
    const seen = theirs ?? base
    const saved = await (versioned ? commitValue(path, seen.data ?? '', String(body), comment) : send({ ...saving(seen), body: body ?? '' }))
    if (saved.problem) {
      const current = saved.status === 412 ? await send({ url: nodeURL(path) }) : saved
      if (current.status === 404) return setState(failure(404, 'no_node', 'Not saved: somebody has deleted this node. Copy your text, and create the node again.'))
      return setState({ theirs: current.data ?? theirs, problem: current.problem })
    }
    announce(versioned ? `Saved as version ${saved.data.version} of ${app}` : `Saved as version ${saved.data.stat.version}`)
    close()
  }

  return html`
    <div ref=${alert} role="alert">
      ${problem && html`<${Failure} problem=${problem} />`}
      ${theirs && html`<${Finding} kind="warn" title="Not saved: somebody else has changed this node">
        <p class="dim">${!versioned && `You began with version ${base.stat.version}. `}Add their changes to your text below, or discard yours.</p>
      <//>`}
    </div>
    ${theirs && html`<${Conflict} ...${{ base, theirs, text, versioned }} />`}
    <textarea ref=${area} class="input m editor" aria-label=${form.hex ? 'Data as hex' : 'Data'} spellcheck=${false} value=${text} onInput=${onInput} />
    <div class="tools">
      ${versioned && html`<input class="input" name="comment" aria-label="Comment" placeholder="Comment" autocomplete="off"
        onInput=${(/** @type {Typing} */ e) => setComment(e.currentTarget.value)} />`}
      <${Action} kind="main" disabled=${busy || body === null} onClick=${save}>
        ${versioned ? (theirs ? 'Replace their value' : 'Save as a new version') : theirs ? `Replace version ${theirs.stat.version}` : `Save if still version ${base.stat.version}`}
      <//>
      <button class="btn quiet" onClick=${close}>Discard</button>
      <${FormNotes} ...${{ form, text, versioned }} invalid=${body === null} />
    </div>`
}
