// Small elements that several parts of the page use.
import { html, useState } from './shared/preact.js'

/** @param {{d: string}} props */
export const Icon = ({ d }) => html`
  <svg width="12" height="12" aria-hidden="true"><path d=${d} fill="none" stroke="currentColor" stroke-width="1.8" /></svg>`

/** @param {{text: string}} props */
export function Code({ text }) {
  const [copied, setCopied] = useState('')
  const copy = () => navigator.clipboard.writeText(text).then(() => setCopied(text), () => setCopied(''))
  return html`
    <div class="code">
      <button onClick=${copy}>${copied === text ? 'Copied' : 'Copy'}</button>
      <pre class="m">${text.split('\n').map((line) => html`<span class=${line.startsWith('#') ? 'note' : ''}>${line + '\n'}</span>`)}</pre>
    </div>`
}

/** @typedef {{label: string, options: string[][], value?: string, disabled?: boolean,
 *   onChange: (value: string) => unknown}} Choice */

/** @param {Choice} props */
export const Segments = ({ label, options, value, disabled, onChange }) => html`
  <div class="seg" role="group" aria-label=${label}>
    ${options.map(([id, name]) => html`<button aria-pressed=${id === value} disabled=${disabled} onClick=${() => onChange(id)}>${name}</button>`)}
  </div>`

/**
 * Shows the user's choice until onChange has finished. Otherwise the list would return to the old
 * value meanwhile, and the next arrow key would go on from there.
 * @param {Choice} props
 */
export function Select({ label, options, value, onChange }) {
  const [pending, setPending] = useState(/** @type {{value: string} | null} */ (null))
  /** @param {{target: HTMLSelectElement}} e */
  async function change(e) {
    const choice = { value: e.target.value }
    setPending(choice)
    await onChange(choice.value)
    setPending((latest) => (latest === choice ? null : latest))
  }
  return html`
    <select aria-label=${label} value=${pending?.value ?? value} onChange=${change}>
      ${options.map(([id, name]) => html`<option value=${id}>${name ?? id}</option>`)}
    </select>`
}

/** @param {{id: string, name: string}[]} list */
export const named = (list) => list.map((x) => [x.id, x.name])
