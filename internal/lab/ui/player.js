// Shows one run, live or step by step.
/** @import { Event, Run, Send } from './types.js' */
import { html, useEffect, useLayoutEffect, useRef, useState } from './shared/preact.js'
import { Controls } from './controls.js'
import { Names, Plot } from './diagram.js'
import { ofType, script, violation } from './events.js'
import { Code, Icon } from './parts.js'
import { Verdicts } from './verdicts.js'

/** Returns the read that shows most: that of the violation, the slowest read of a finished scenario, or the last read.
 * @param {Event[]} events @param {string} [model] @param {boolean} [chosen] the user has selected the model */
function tellingRead(events, model, chosen) {
  const reads = events.filter((e) => e.op === 'read')
  const [last, end] = [reads.at(-1), ofType(events, 'end')[0]]
  const finished = end && last && last.n < end.n
  const culprit = reads.find((e) => e.id === violation(events, model)?.by?.[1])
  if (culprit && (finished || chosen)) return culprit.id
  return finished ? ofType(events, 'result').sort((a, b) => (b.took ?? 0) - (a.took ?? 0))[0]?.id : last?.id
}

/** Fits the diagram into the page, and keeps the present in view. @param {Omit<Parameters<typeof Plot>[0], 'width'>} props */
function Viewport(props) {
  const box = useRef(/** @type {HTMLElement | null} */ (null))
  const [width, setWidth] = useState(640)
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry.contentRect.width)))
    if (box.current) observer.observe(box.current)
    return () => observer.disconnect()
  }, [])
  /** @param {string} selector */
  function reveal(selector) {
    const target = box.current?.querySelector(selector)
    if (target instanceof SVGGraphicsElement) box.current?.scrollTo(target.getBBox().x + target.getBBox().width + 16 - width, 0)
  }
  useLayoutEffect(() => reveal('.now'), [props.events.length, width])
  useLayoutEffect(() => reveal('.breach'), [props.model, width, ofType(props.events, 'end').length])
  return html`
    <div class="viewport">
      <${Names} ...${props} />
      <div ref=${box} tabindex="0" role="region" aria-label="Space-time diagram"><${Plot} ...${props} width=${width} /></div>
    </div>`
}

/** @param {string} title @param {string} text */
const passage = (title, text) => html`<h2>${title}</h2><p>${text.split('`').map((s, i) => (i % 2 ? html`<code>${s}</code>` : s))}</p>`

/** @param {{run: Run, send?: Send}} props A saved run has no send. */
export function Player({ run, send }) {
  const [held, hold] = useState(Infinity) // the step that is shown; Infinity follows the run
  const [playing, setPlaying] = useState(false)
  const [choice, choose] = useState(/** @type {{model?: string, read?: string}} */ ({}))

  const { scenario } = run
  const steps = ofType(run.events, 'step')
  const step = Math.min(held, steps.length - 1)
  const events = steps[step + 1] ? run.events.slice(0, steps[step + 1].n - 1) : run.events
  const end = ofType(events, 'end').at(-1)
  const over = ofType(run.events, 'end').length > 0
  const model = choice.model ?? (violation(events, scenario.focus) ?? ofType(events, 'violation')[0])?.model ?? scenario.focus
  const read = choice.read ?? tellingRead(events, model, !!choice.model)

  /** @param {number} to */
  function go(to, play = false) {
    const inside = to < steps.length - 1
    hold(inside ? Math.max(0, to) : Infinity)
    setPlaying(play && inside)
    choose({})
  }
  useEffect(() => {
    const timer = playing ? setTimeout(() => go(step + 1, true), 3000) : 0
    return () => clearTimeout(timer)
  }, [playing, step])
  const moving = playing || (!over && held === Infinity)
  const pause = () => (setPlaying(false), hold(step))
  /** @type {Send} */
  const act = async (...request) => (go(Infinity), send?.(...request))

  return html`
    <div class="stage" data-ended=${!!end}>
      <${Viewport} run=${run} events=${events} model=${model} read=${read} onRead=${(id = '') => choose({ ...choice, read: id })} />
      <div class="caption">
        ${(steps.length > 1 || !over) && html`
          <button class="btn" aria-label="Previous step" onClick=${() => go(step - 1)}><${Icon} d="M8 1L3 6l5 5" /></button>
          <button class="btn main" onClick=${moving ? pause : () => go(end ? 0 : step + 1, true)}>${moving ? 'Pause' : end ? 'Replay' : 'Play'}</button>
          <button class="btn" aria-label="Next step" onClick=${() => go(step + 1)}><${Icon} d="M4 1l5 5-5 5" /></button>
          <span class="note">${step + 1}${over && `/${steps.length}`}</span>`}
        <p role="status" class=${end?.error ? 'bad' : ''}>${end?.error ?? end?.text ?? steps[step]?.text}</p>
      </div>
    </div>
    <${Verdicts} run=${run} events=${events} model=${model} read=${read} onModel=${(id = '') => choose({ model: id })} />
    <div class="rest">
      <p class="note">
        Bands show each member’s value of <code>${scenario.path}</code> at its position (zxid). Dashed arrows confirm a read. Hatched areas are faults. Waits are shortened.
      </p>
      ${send && html`<${Controls} run=${run} send=${act} />`}
      <div class="text">
        <div>
          ${passage('What to look at', scenario.look)}${passage('Why it happens', scenario.why)}
          ${passage('What prevents it', scenario.remedy)}${passage('What that costs', scenario.cost)}
        </div>
        <div>
          <h2>The same by hand <span class="note">Copy all lines: they replace this run</span></h2>
          <${Code} text=${script(run, send ? new URL('.', location.href).href : '')} />
        </div>
      </div>
    </div>`
}
