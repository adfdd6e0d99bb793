// Questions about the events of a run.
/** @import { Event, Run } from './types.js' */

export const members = ['n1', 'n2', 'n3']
export const clients = ['A', 'B', 'C']

/** @param {Event[]} events @param {string} type */
export const ofType = (events, type) => events.filter((e) => e.type === type)

/** @param {Event[]} events @param {string} type @param {string} [id] @param {string} [model] */
export const about = (events, type, id, model) => events.find((e) => e.type === type && e.id === id && (!model || e.model === model))

/** @param {Event[]} events @param {string} [model] */
export const violation = (events, model) => events.find((e) => e.type === 'violation' && e.model === model)

/** Returns the condition under which a model is kept, if there is one.
 * @param {Event[]} events @param {string} model */
export const remark = (events, model) => events.findLast((e) => e.type === 'remark' && e.model === model)?.text

/** Returns the newest role and faults of a member. @param {Event[]} events @param {string} member */
export const condition = (events, member) => events.findLast((e) => e.type === 'member' && e.member === member)

/** @param {Run} run */
export const guarantees = (run) => [...run.models, ...(run.scenario.guarantees ?? [])]

/** Returns the class of the colour for the value at a position. @param {Event[]} events @param {string} [zxid] */
export function colour(events, zxid) {
  const i = [...new Set(ofType(events, 'state').map((e) => e.zxid))].indexOf(zxid)
  return zxid && i >= 0 ? `v${i % 3}` : 'plain'
}

export const duration = (ms = 0) => (ms >= 999.5 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms && ms < 9.95 ? 1 : 0)} ms`)

/**
 * Reports whether a member has a fault whose effect grows with time, as its state ages or the
 * others elect a leader. A slow link is none: waiting lets its entries arrive.
 * @param {Event[]} events
 */
const hasLastingFault = (events) =>
  members.some((member) => {
    const { link = 'joined', process = 'running' } = condition(events, member) ?? {}
    return process !== 'running' || !['joined', 'slow'].includes(link)
  })

/** Returns the shell script that repeats a run. @param {Run} run @param {string} lab URL of the lab, or '' for the default */
export function script({ events, scenario, seed }, lab) {
  const lines = [...(lab && lab !== 'http://127.0.0.1:7060/' ? [`export COORD_LAB=${lab}`] : []), `eval "$(coord lab reset ${scenario.id} --seed ${seed})"`]
  const background = new Set()
  let last = 0 // the time of the last command or response
  let skipped = 0 // the pauses during a fault that the script hasn't made
  for (const e of events) {
    if (e.command) {
      // The script repeats long pauses. Short ones add up, which a bounded read notices.
      const pause = e.t - last
      skipped = hasLastingFault(events.slice(0, e.n - 1)) ? skipped + pause : 0
      if (skipped > 2000 && (pause > 2000 || e.model === 'bounded')) {
        lines.push(`sleep ${Math.min(10, Math.ceil(skipped / 1000))}`)
        skipped = 0
      }
      last = e.t

      const answer = about(events, 'answer', e.id)
      const waits = e.type === 'call' && events.slice(e.n, answer?.n).some((later) => later.command)
      if (waits) background.add(e.id)
      lines.push(e.command + (waits ? ` & ${e.id}=$!` : ''))
    } else if (e.type === 'answer') {
      last = e.t
      if (background.has(e.id)) lines.push(`wait $${e.id}`)
      // An interactive zsh has no comments, so a comment must contain nothing that a shell would run.
      if (e.error || e.value) lines.push(`# ${e.id}: ${(e.error ?? e.value ?? '').replace(/[^\p{L}\p{N} _:.-]/gu, '·')}`)
    } else if (e.type === 'state') {
      // Give a member that has lagged the time to catch up, unless a request waits for that.
      const lag = e.t - (events.find((first) => first.type === 'state' && first.zxid === e.zxid)?.t ?? e.t)
      const past = events.slice(0, e.n)
      const idle = ofType(past, 'call').length === ofType(past, 'answer').length
      if (lag > 1000 && idle) lines.push('sleep 4')
    }
  }
  return lines.join('\n')
}
