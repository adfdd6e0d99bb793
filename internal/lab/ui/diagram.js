// The space-time diagram, as a function of a run's events. It draws the page, saved runs and the pictures in the docs.
/** @import { Event, Run } from './types.js' */
import { html } from './shared/preact.js'
import { about, clients, colour, condition, duration, guarantees, members, ofType, violation } from './events.js'
import { faults, label, layout, shorten, textWidth } from './layout.js'

/** @typedef {{events: Event[], x: (e?: Event) => number, y: (name?: string) => number, width: number}} Scene x() is the present. */

const namesWidth = 84

/** @param {Run} run */
function lanes(run) {
  const used = (/** @type {string} */ c) => run.events.some((e) => e.client === c || (e.op === 'tell' && e.value === c))
  const shown = clients.filter((c, i) => i < run.scenario.clients || used(c))
  const top = 72 + shown.length * 64
  const y = (name = '') => (members.includes(name) ? top + members.indexOf(name) * 50 : 66 + shown.indexOf(name) * 64)
  return { shown, y, height: top + 138 }
}

/** @param {number} x1 @param {number} y1 @param {number} x2 @param {number} y2 */
function arrow(x1, y1, x2, y2, kind = '', title = '') {
  const angle = Math.atan2(y2 - y1, x2 - x1)
  const barb = (turn = 0) => `${(x2 - 6 * Math.cos(angle + turn)).toFixed(1)} ${(y2 - 6 * Math.sin(angle + turn)).toFixed(1)}`
  const head = kind === 'lost' ? 'm-4-4l8 8m0-8l-8 8' : `M${barb(0.42)}L${x2} ${y2}L${barb(-0.42)}`
  return html`<path class="arrow ${kind}" d="M${x1} ${y1}L${x2} ${y2}${head}">${title && html`<title>${title}</title>`}</path>`
}

/** @param {Scene} scene @param {number} height */
function axis({ events, x }, height) {
  let free = 0
  return events.map((e) => {
    if (!e.command || x(e) < free) return null
    free = x(e) + 52
    return html`<text class="small" x=${x(e)} y="19">${(e.t / 1000).toFixed(1)} s</text><path class="grid" d="M${x(e)} 25V${height - 8}" />`
  })
}

/** Draws the periods in which a member or a client had a fault. @param {Scene} scene @param {string} name */
function outages({ events, x, y }, name) {
  const all = events.filter((e) => (e.type === 'member' && e.member === name) || (e.type === 'client' && e.client === name))
  const changes = all.filter((e, i) => faults(e) !== faults(all[i - 1]))
  return changes.map((e, i) => {
    const width = x(changes[i + 1]) - x(e)
    const fits = !faults(changes[i + 1]) || textWidth(faults(e)) < width
    return faults(e) && html`
      <g class="outage">
        <title>${name}: ${faults(e)}</title>
        <rect x=${x(e)} y=${y(name) - 27} width=${width} height="46" fill="url(#hatch)" />
        <path d="M${x(e)} ${y(name) - 27}h${width}" />
        ${fits && html`<text class="halo" x=${x(e) + 4} y=${y(name) - 14}>${faults(e)}</text>`}
      </g>`
  })
}

/** Draws the values that a member has had. @param {Scene} scene @param {string} name */
function band({ events, x, y }, name) {
  const states = ofType(events, 'state').filter((e) => e.member === name)
  return states.map((e, i) => {
    const width = x(states[i + 1]) - x(e)
    const texts = e.zxid ? [`${shorten(e.value)} at ${e.zxid}`, shorten(e.value)] : ['deleted']
    return html`
      <g class="band ${colour(events, e.zxid)}">
        <title>${name}: ${texts[0]}</title>
        <rect x=${x(e)} y=${y(name) - 9} width=${width} height="18" />
        <path d="M${x(e) + 1} ${y(name) - 9}v18" />
        <text x=${x(e) + 8} y=${y(name) + 4}>${texts.find((text) => textWidth(text) + 8 < width)}</text>
      </g>`
  })
}

/** @type {Record<string, string>} */
const contents = { append: 'log entry', forward: 'forwarded write', read_index: 'ReadIndex round' }

/** @param {Scene} scene @param {Event} m */
function message({ events, x, y }, m) {
  const took = m.t - (m.sent ?? 0)
  const before = events.findLast((e) => e.n < m.n && e.t <= (m.sent ?? 0)) ?? events[0]
  const from = took > 500 ? x(before) + 7 : x(m) - 1 // only a delayed message spans other events
  const down = Math.sign(y(m.to) - y(m.member))
  const unsent = ['cut', 'no_send'].includes(condition(events.slice(0, m.n), m.member ?? '')?.link ?? '')
  const to = !m.lost ? y(m.to) - 10 * down : unsent ? y(m.member) + 27 * down : y(m.to) - 32 * down
  const title = `${contents[m.kind ?? '']} from ${m.member} to ${m.to}: ${m.lost ? 'lost' : duration(took)}`
  return arrow(from, y(m.member) + 9 * down, x(m) + 5, to, m.lost ? 'lost' : m.kind, title)
}

/** Draws a request and its answer. @param {Scene} scene @param {Event} call */
function exchange({ events, x, y }, call) {
  const answer = about(events, 'answer', call.id)
  if (call.op === 'tell') {
    return html`
      ${arrow(x(call), y(call.client), x(answer), y(call.value), 'tell')}
      <text class="id halo" x=${x(call)} y=${y(call.client) - 6}>tells ${call.value}</text>`
  }
  const lost = answer?.error === 'unreachable'
  return html`
    ${arrow(x(call) + 1, y(call.client) + 13, x(call) + 6, y(call.member) - 10, lost ? 'lost' : 'request')}
    ${answer && !lost && arrow(x(answer) - 6, y(call.member) - 10, x(answer) - 1, y(call.client) + 14, 'request')}`
}

/** @param {Scene} scene @param {Event} call @param {{marked?: boolean, read?: string, onRead?: (id?: string) => void}} how */
function operation({ events, x, y }, call, { marked, read, onRead }) {
  const answer = about(events, 'answer', call.id)
  const [left, middle, width, text] = [x(call), y(call.client), Math.max(4, x(answer) - x(call)), label(call, answer)]
  const waited = (answer?.took ?? 0) > 500 ? ` after ${duration(answer?.took)}` : ''
  const title = `${call.id} ${call.op} ${text}, client ${call.client} at ${call.member}${answer ? ', ' + duration(answer.took) : ''}`
  const button = onRead && call.op === 'read' && {
    role: 'button',
    tabindex: 0,
    'aria-pressed': read === call.id,
    onClick: () => onRead(call.id),
    onKeyDown: (/** @type {KeyboardEvent} */ e) => ['Enter', ' '].includes(e.key) && (e.preventDefault(), onRead(call.id)),
  }
  return html`
    <g class="op ${!answer ? 'plain waits' : answer.error ? 'failed' : colour(events, answer.zxid)} ${marked ? 'marked' : ''}" ...${button}>
      <title>${title}</title>
      <rect x=${left} y=${middle - 13} width=${width} height="26" rx="3" />
      <text class="id halo" x=${left} y=${middle - 18}>${call.id} ${call.op}</text>
      <text x=${left + 7} y=${middle + 4}>${text}<tspan class="small">${textWidth(text + waited) < width && waited}</tspan></text>
    </g>`
}

/** Connects the two operations of a violation. @param {Scene} scene @param {string[]} by */
function breach({ events, x, y, width }, [a, b], text = '') {
  const [first, second] = [about(events, 'call', a), about(events, 'call', b)]
  const to = x(second) - 3
  return html`
    <g class="breach">
      <path d="M${x(about(events, 'answer', a))} ${y(first?.client)}H${to - 13}V${y(second?.client)}H${to}m-6-4l6 4-6 4" />
      <text class="halo" x=${Math.min(to + 3, Math.round(width - textWidth(text) - 8))} y=${y(second?.client) + 29}>${text}</text>
    </g>`
}

/** @param {{run: Run, events: Event[]}} props */
export function Names({ run, events }) {
  const { shown, y, height } = lanes(run)
  return html`
    <svg class="diagram" width=${namesWidth} height=${height}>
      <text class="small" x="12" y="19">Time</text>
      ${shown.map((c) => html`<text class="name" x="12" y=${y(c) + 4}>Client ${c}</text>`)}
      ${members.map((m) => html`
        <text class="name" x="12" y=${y(m) - 2}>${m}</text>
        <text class="small" x="12" y=${y(m) + 13}>${condition(events, m)?.role ?? 'down'}</text>`)}
      <path class="lane" d="M${namesWidth - 0.5} 0V${height}" />
    </svg>`
}

/**
 * Draws the first events of a run, and marks the violation of a model.
 * @param {{run: Run, events: Event[], width: number, model?: string, read?: string, onRead?: (id?: string) => void}} props
 */
export function Plot({ run, events, width: available, model, read, onRead }) {
  const { shown, y, height } = lanes(run)
  const { xs, end, width } = layout(run.events, available)
  const now = events.length === run.events.length ? end : xs[events.length] + 8
  /** @type {Scene} */
  const scene = { events, y, width, x: (e) => (e ? xs[e.n] : now) }
  const by = violation(events, model)?.by
  const calls = ofType(events, 'call')
  return html`
    <svg class="diagram" width=${width} height=${height} role="group" aria-label="Operations and messages">
      <pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><path d="M0 0v6" /></pattern>
      <g>${axis(scene, height)}</g>
      <g>${[...shown, ...members].map((name) => html`<path class="lane" d="M12 ${y(name)}H${width - 12}" />${outages(scene, name)}`)}</g>
      <g>${shown.map((c) => html`<path class="lane past" d="M12 ${y(c)}H${now}" />`)}</g>
      <g>${calls.map((call) => exchange(scene, call))}${ofType(events, 'message').map((m) => message(scene, m))}</g>
      <g>${members.map((name) => band(scene, name))}</g>
      ${by && breach(scene, by, guarantees(run).find((g) => g.id === model)?.breach)}
      <g>${calls.map((call) => call.op !== 'tell' && operation(scene, call, { marked: by?.includes(call.id ?? ''), read, onRead }))}</g>
      <path class="now" d="M${now} 25V${height - 8}" />
    </svg>`
}

/** Draws a whole run as one picture. @param {{run: Run, model: string}} props */
export function Picture({ run, model }) {
  const [{ width }, { height }] = [layout(run.events, 680), lanes(run)]
  return html`
    <svg width=${namesWidth + width} height=${height} viewBox="0 0 ${namesWidth + width} ${height}">
      <title>${violation(run.events, model)?.text ?? run.scenario.name}</title>
      <rect width="100%" height="100%" rx="6" fill="#fff" />
      <${Names} run=${run} events=${run.events} />
      <g transform="translate(${namesWidth})"><${Plot} run=${run} events=${run.events} width=${680} model=${model} /></g>
    </svg>`
}
