// Small components that all screens use.
import { html, useEffect, useRef, useState } from './shared/preact.js'
import { date, duration, sentence } from './format.js'
import { clock, isRefusal, oldSince, pulse } from './live.js'
import { href } from './route.js'

/** @param {{kind: Severity}} props */
export const Sign = ({ kind }) => html`
  <svg width="14" height="14" viewBox="0 0 14 14" class="sign ${kind}" role="img" aria-label=${kind === 'bad' ? 'Error' : 'Warning'}>
    <path fill="currentColor" d=${kind === 'bad' ? 'M4 0h6l4 4v6l-4 4H4l-4-4V4z' : 'M7 0l7 13H0z'} />
    <path stroke="var(--panel)" stroke-width="1.6" d=${kind === 'bad' ? 'M4.5 4.5l5 5m0-5l-5 5' : 'M7 4.6v4M7 9.8v1.6'} />
  </svg>`

/** @param {{kind?: Severity | false, children: Content}} props */
export const Flag = ({ kind, children }) => kind ? html`<span class="flag ${kind}"><${Sign} kind=${kind} />${children}</span>` : children

/** A long name is shortened in the middle, because its end distinguishes it. Right-to-left text can't be split. */
export function Name({ text = '' }) {
  if (text.length < 24 || /[^ -~]/.test(text)) return html`<bdi class="name cut" title=${text}>${text}</bdi>`
  return html`<span class="mid" title=${text}><span>${text.slice(0, -10)}</span><span>${text.slice(-10)}</span></span>`
}

/**
 * A long key wraps after a dot or an underscore. Unlike a zero-width space, wbr isn't copied.
 * @param {{text: string}} props
 */
export const KeyName = ({ text }) =>
  html`<bdi class="m">${text.split(/(?<=[._])/).map(part => html`${part}<wbr />`)}</bdi>`

/** @param {{since: string | number}} props */
export const Age = ({ since }) => html`<span class="age" title=${date(since)}>${duration(clock.use() - +new Date(since))}</span>`

export const SessionLink = ({ id = '' }) => id && html`<a class="m" href=${href('sessions', id)}>${id}</a>`

/** @param {{title: string, children?: Content}} props */
export const Section = ({ title, children }) => html`<div class="section"><h2>${title}</h2><span class="note">${children}</span></div>`

/** @param {{of: Record<string, Content>}} props */
export const Facts = ({ of }) => html`
  <dl class="facts">
    ${Object.entries(of).map(([term, value]) => value && html`<div><dt>${term}</dt><dd>${value}</dd></div>`)}
  </dl>`

export const Meter = ({ part = 0 }) => html`<span class="meter"><i style=${{ width: `${Math.min(1, part) * 100}%` }} /></span>`

/** @param {{label: string, options: string[], value: string, onChange: (option: string) => void}} props */
export const Choice = ({ label, options, value, onChange }) => html`
  <div class="seg" role="group" aria-label=${label}>
    ${options.map(o => html`<button type="button" aria-pressed=${o === value} onClick=${() => onChange(o)}>${o}</button>`)}
  </div>`

/** @param {{label: string, value: string, onInput: (text: string) => void}} props */
export const Filter = ({ label, value, onInput }) => html`
  <input class="input" type="search" aria-label=${label} placeholder=${label} value=${value} spellcheck=${false}
    onInput=${(/** @type {Typing} */ e) => onInput(e.currentTarget.value)} />`

/** @param {{label: string, path: string, button: string, onSubmit: (path: string) => void}} props */
export function PathForm({ label, path, button, onSubmit }) {
  function submit(/** @type {Event & {currentTarget: HTMLFormElement}} */ e) {
    e.preventDefault()
    onSubmit('/' + e.currentTarget.path.value.trim().replace(/^\/+|\/+$/g, ''))
  }
  return html`
    <form class="path-form" onSubmit=${submit}>
      <input class="input m" key=${path} name="path" aria-label=${label} defaultValue=${path} spellcheck=${false} />
      <button class="btn">${button}</button>
    </form>`
}

/**
 * A button that changes something. It is disabled while the data is old.
 * @param {{kind?: string, disabled?: boolean}} props
 */
export function Action({ kind = '', disabled, ...rest }) {
  const old = oldSince.use() > 0
  return html`<button class="btn ${kind}" disabled=${old || disabled} title=${old ? 'Not while the data is old' : null} ...${rest} />`
}

export function Copyable({ text = '' }) {
  const code = useRef(document.body)
  const [label, setLabel] = useState('Copy')
  function copy() {
    getSelection()?.selectAllChildren(code.current)
    setLabel(document.execCommand('copy') ? 'Copied' : 'Selected') // navigator.clipboard needs HTTPS
    setTimeout(() => setLabel('Copy'), 1500)
  }

  // A browser would also wrap after a hyphen. A long text is mostly data, and has too many words.
  const words = text.length > 2000 ? text : text.split(/(\S+)/).map((part, i) => (i % 2 ? html`<span>${part}</span>` : part))
  return html`<div class="copyable"><code ref=${code}>${words}</code><button type="button" class="link" aria-live="polite" onClick=${copy}>${label}</button></div>`
}

/** @param {{kind: Severity, title: string, children: Content}} props */
export const Finding = ({ kind, title, children }) => html`
  <div class="finding is-${kind}"><${Sign} kind=${kind} /><h2>${title}</h2>${children}</div>`

/** @param {{problem: Problem}} props */
export function Failure({ problem }) {
  const [title, ...rest] = sentence(problem.detail).split(/(?<=\. )/)
  return html`<${Finding} kind=${problem.status === 404 ? 'warn' : 'bad'} title=${title}>
    <p class="dim">${rest}</p>
    ${isRefusal(problem)
      ? html`<p><a href=${href('access', problem.path)}>${problem.status === 401 ? 'Sign in' : 'Why was I refused?'}</a></p>`
      : html`<p class="dim">${problem.hint}</p>`}
    <p class="note m">${problem.code}${problem.instance?.replace('urn:coord:request:', ' · request ')}</p>
  <//>`
}

/**
 * Stands in for data that has failed or hasn't arrived.
 * @param {{problem?: Problem}} props
 */
export const Missing = ({ problem }) => problem
  ? html`<${Failure} problem=${problem} />`
  : html`<div class="loading" aria-busy="true"><i /><i /><i /><p class="dim">Waiting for ${pulse.value.member}…</p></div>`

export const Empty = ({ title = '', command = '' }) => html`
  <div class="box empty"><h2>${title}</h2>${command && html`<p class="dim">To see one here, run:</p><${Copyable} text=${command} />`}</div>`

/** Returns a ref for an element that is tinted for a moment whenever the version changes. */
export function useTint(/** @type {unknown} */ version) {
  const element = useRef(/** @type {HTMLElement | null} */ (null))
  const last = useRef(version)
  useEffect(() => {
    if (last.current !== version && last.current !== undefined) element.current?.animate([{ background: 'var(--warn-bg)', offset: 0 }], 2000)
    last.current = version
  }, [version])
  return element
}
