// Something that is wrong, in one line. Its details and commands are a click away.
import { html, useState } from './shared/preact.js'
import { Copyable, Sign } from './parts.js'

/**
 * steps are in the order in which to try them. An urgent warning begins open.
 * @param {{kind: Severity, text: Content, steps?: {advice: string, command?: string}[], urgent?: boolean, children?: Content}} props
 */
export function Warning({ kind, text, steps = [], urgent = false, children }) {
  const [open, setOpen] = useState(urgent)

  return html`<div class="finding brief is-${kind} ${open ? 'open' : ''}">
    <${Sign} kind=${kind} />
    <p>${text}</p>
    ${(steps.length > 0 || children) && html`
      <button class="link" aria-label="What to do" aria-expanded=${open} onClick=${() => setOpen(!open)}>
        <span class="wide">What to do</span><span class="twist" />
      </button>
      <div class="steps" hidden=${!open}>
        ${steps.map(s => html`<p class="dim">${s.advice}${s.command ? ':' : '.'}</p>${s.command && html`<${Copyable} text=${s.command} />`}`)}
        ${children}
      </div>`}
  </div>`
}
