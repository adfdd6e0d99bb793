// Dialogs. Each keeps what it was opened with, so a user confirms exactly what the dialog shows.
import { html, useLayoutEffect, useRef, useState } from './shared/preact.js'
import { curlNote, languages, offered } from './commands.js'
import { address, home, stranger } from './home.js'
import { oldSince, refresh } from './live.js'
import { Action, Choice, Copyable, Failure } from './parts.js'
import { route } from './route.js'
import { authorization, send } from './socket.js'
import { Store } from './store.js'

const current = new Store(/** @type {Content} */ (null))
const message = new Store('')
const close = () => document.querySelector('dialog')?.close()
route.listeners.add(close)

// The page is built anew for each user, which would open the last dialog of the one before.
authorization.listeners.add(() => current.set(null))

/** Confirms an action for a few seconds, also to screen readers. */
export function announce(text = '') {
  message.set(text)
  setTimeout(() => message.value === text && message.set(''), 4000)
  refresh()
}

export const Overlays = () => html`${current.use()}<div class="toast" role="status">${message.use()}</div>`

/** @param {{title: string, kind?: string, children: Content}} props */
function Dialog({ title, kind, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null))
  useLayoutEffect(() => dialog.current?.showModal(), [])
  return html`<dialog ref=${dialog} class=${kind} aria-labelledby="dialog-title"><h2 id="dialog-title">${title}</h2>${children}</dialog>`
}

/** Shows something that needs no answer. */
export const show = (title = '', /** @type {Content} */ content) => current.set(html`
  <${Dialog} key=${{}} kind="review" title=${title}>
    ${content}
    <div class="tools closing"><button class="btn right" onClick=${close}>Close</button></div>
  <//>`)

const language = new Store('curl')

/** @param {{commands: Command[]}} props */
function Commands({ commands }) {
  const write = languages[language.use()]
  return html`
    <${Dialog} kind="drawer" title="From a terminal or a program">
      <div class="tools">
        <${Choice} label="Language" options=${Object.keys(languages)} value=${language.value} onChange=${(l = '') => language.set(l)} />
        <button class="btn quiet right" onClick=${close}>Close</button>
      </div>
      ${language.value === 'curl' && curlNote() && html`<p class="note pager">${curlNote()}</p>`}
      ${commands.map(c => write(c) && html`<section><h3>${c.title}</h3><${Copyable} text=${write(c)} /></section>`)}
    <//>`
}

const showCommands = () => current.set(html`<${Commands} key=${{}} commands=${offered()} />`)

/** @param {{children: Content}} props */
export const Head = ({ children }) => html`<div class="head"><h1>${children}</h1><button class="btn" onClick=${showCommands}>As command</button></div>`

/**
 * @typedef {object} Question
 * @property {string} title
 * @property {'review'} [kind] a review has room for differences
 * @property {Content} text the consequences
 * @property {string} button
 * @property {string | ((answer: any) => string)} done
 * @property {Command | ((values: Record<string, string>) => Command)} command
 * @property {('Name' | 'Data' | 'Comment')[]} [fields]
 * @property {string} [retype] what the user must type before an action that can't be undone
 * @property {string} [outdated] what to say if the target has gone or changed
 * @property {{label: string, run: () => Promise<Problem | void>}} [again] takes the place of the
 *   button once the target has changed; run asks a new question, or returns why it can't
 * @property {(command: Command, progress: (text: string) => boolean, values: Record<string, string>) => Promise<Answer<any>>} [run]
 *   sends the command, if that takes several requests; progress returns false once the dialog is closed
 * @property {(answer: any, values: Record<string, string>) => void} [onDone]
 */

/** Asks for a confirmation, and sends the command. */
export const ask = (/** @type {Question} */ question) => current.set(html`<${Confirmation} key=${{}} ...${question} />`)

/** Ends the open dialog, if there is one, with a message. */
export function conclude(text = '') {
  close()
  announce(text)
}

const outdatedCodes = [
  'no_node', 'no_lock', 'no_session', 'session_expired', 'not_holder', 'not_leader_candidate',
  'node_exists', 'not_empty', 'bad_version', 'precondition_failed',
]

/**
 * Puts a refusal into the question's words, because the member speaks of tokens and versions.
 * @type {(q: Question, problem?: Problem) => Problem | undefined}
 */
const explain = ({ outdated }, problem) =>
  problem && outdated && outdatedCodes.includes(problem.code) ? { ...problem, detail: `${outdated}. Nothing was changed.` } : problem

/** @param {Question} q */
function Confirmation(q) {
  const [values, setValues] = useState({ Name: '', Data: '', Comment: '', retyped: '' })
  const [state, setState] = useState(/** @type {{busy?: boolean, progress?: string, problem?: Problem, stale?: boolean}} */ ({}))
  const command = typeof q.command === 'function' ? q.command(values) : q.command
  const onInput = (/** @type {{target: HTMLInputElement}} */ { target: { name, value, type, checked } }) =>
    setValues(old => ({ ...old, [name]: type === 'checkbox' && !checked ? '' : value }))
  const old = oldSince.use()
  const status = stranger.use() || (old ? 'Waiting for the cluster…' : state.busy && 'Waiting for the answer…')
  const visible = (text = '') => text.replace(/[\s\p{Cf}]/gu, '')
  const again = state.stale && q.again
  const unconfirmed = visible(q.retype) !== visible(values.retyped)

  async function submit(/** @type {Event} */ e) {
    e.preventDefault()
    if (again) {
      setState({ ...state, busy: true })
      return setState({ stale: true, problem: (await again.run()) ?? state.problem })
    }

    setState({ busy: true })
    const dialog = document.querySelector('dialog')
    const report = (progress = '') => (setState({ busy: true, progress }), !!dialog?.open)
    const { data, problem: refusal } = await (q.run ? q.run(command, report, values) : send(command))
    const problem = explain(q, refusal)
    setState({ problem, stale: outdatedCodes.includes(problem?.code ?? '') })
    if (problem) return dialog?.open || announce((problem.code === 'stopped' ? 'Stopped: ' : 'Failed: ') + problem.detail)
    dialog?.close()
    announce(typeof q.done === 'function' ? q.done(data) : q.done)
    q.onDone?.(data, values)
  }

  return html`
    <${Dialog} title=${q.title} kind=${q.kind}>
      <form onSubmit=${submit} onInput=${onInput} autocomplete="off">
        <p class="where">On <b>${address}</b>${home.value && html`, cluster <code>${home.value}</code>`}</p>
        <div class="dim">${q.text}</div>
        ${q.fields?.map(name => html`<label>${name}
          <${name === 'Data' ? 'textarea' : 'input'} class="input m" name=${name} required=${name === 'Name'} />
        </label>`)}
        ${q.retype && html`<label>Type <bdi class="m">${q.retype}</bdi> to confirm<input class="input m" name="retyped" /></label>`}
        ${command.coord && html`<${Copyable} text=${command.coord} />`}
        ${state.problem && html`<div role="alert"><${Failure} problem=${state.problem} /></div>`}
        <div class="tools">
          <span class="dim" role="status">${state.progress || status}</span>
          <button type="button" class="btn quiet right" onClick=${close}>${state.progress ? 'Stop' : 'Cancel'}</button>
          ${again
            ? html`<${Action} kind="main" disabled=${state.busy}>${again.label}<//>`
            : html`<${Action} kind=${q.retype ? 'danger' : 'main'} disabled=${state.busy || unconfirmed}>${q.button}<//>`}
        </div>
      </form>
    <//>`
}
