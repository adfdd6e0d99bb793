// Places events on the time axis. Their order is exact; waits are shortened, and fast operations are widened for their labels.
/** @import { Event } from './types.js' */
import { about } from './events.js'

/** @type {Record<string, string>} */
const links = { slow: 'slow link', no_send: 'can’t send', no_receive: 'can’t receive', cut: 'cut off' }

/** Describes the faults in an event of a member or a client. @param {Event} [e] */
export const faults = (e) =>
  [e?.process !== 'running' && e?.process, links[e?.link ?? ''], (e?.clock ?? 1) !== 1 && `clock × ${e?.clock}`].filter(Boolean).join(', ')

export const shorten = (text = '', most = 16) => ([...text].length > most ? [...text].slice(0, most - 1).join('') + '…' : text)

/** Returns the text in the bar of an operation. @param {Event} call @param {Event} [answer] */
export const label = (call, answer) => (answer ? (answer.error ?? (call.op === 'enter' ? 'passed' : shorten(answer.value))) : 'waits')

/** Estimates the width of a text. A measurement would make the diagram depend on the installed fonts. @param {string} text */
export const textWidth = (text) => text.length * 6.6

/**
 * Returns the x of each event by its number, and the width of the diagram. A finished run is stretched towards the given width.
 * @param {Event[]} events @param {number} width
 */
export function layout(events, width) {
  const xs = [0]
  let x = 0
  let last = 0
  for (const e of events) {
    const initial = e.n <= 6 // the role and the value of each member
    if (!initial && (e.command || ['call', 'answer', 'state', 'message', 'client'].includes(e.type))) {
      const wait = Math.min(24, Math.floor((e.t - last) / 500) * 6)
      x += wait + (e.type === 'call' ? 12 : e.type === 'message' ? 6 : 8)
      last = e.t
      const call = e.type === 'answer' && about(events, 'call', e.id)
      if (call) x = Math.max(x, xs[call.n] + (call.op === 'tell' ? 24 : Math.max(54, textWidth(label(call, e)) + 20)))
    }
    xs.push(x)
  }
  /** Returns the width of the label that begins at an event. @param {Event} e */
  const room = (e) => (e.type === 'call' ? 60 : textWidth(e.type === 'state' ? shorten(e.value) : faults(e)) + 16)
  const end = Math.max(16, ...events.map((e) => xs[e.n] + room(e)))
  const scale = Math.max(0.85, Math.min(events.some((e) => e.type === 'end') ? 2 : 1, (width - 24) / end))
  const place = (/** @type {number} */ at) => Math.round(12 + at * scale)
  return { xs: xs.map(place), end: place(end), width: Math.max(width, place(end) + 12) }
}
