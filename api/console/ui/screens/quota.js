// How much of a quota is used: that of a node, and those of the prefixes that cover it.
import { html } from '../shared/preact.js'
import { count, size } from '../format.js'
import { eventual, nodeURL, useLive, view } from '../live.js'
import { Facts, Flag, Section } from '../parts.js'

/** @typedef {{path: string, state?: string, nodes: number, bytes: number, quota: Record<string, number>}} Usage */

/** @type {(show: (n: number) => string, used: number, soft: number, hard: number) => string} */
const use = (show, used, soft, hard) => show(used) + (hard ? ` of ${show(hard)}` : '') + (soft ? ` (soft limit ${show(soft)})` : '')

/** @param {{title: string, usage: Usage}} props */
function Use({ title, usage: { state, nodes, bytes, quota } }) {
  const refuses = state === 'full' || state === 'above a hard limit'
  const facts = {
    State: html`<${Flag} kind=${refuses ? 'bad' : state !== 'ok' && 'warn'}>${state}<//>`,
    Nodes: use(count, nodes, quota.soft_count, quota.hard_count),
    Data: use(size, bytes, quota.soft_bytes, quota.hard_bytes),
  }
  return html`<${Section} title=${title} /><${Facts} of=${facts} />`
}

export function Quota({ path = '' }) {
  /** @type {Live<Usage>} */
  const { data } = useLive(eventual(nodeURL(path)) + '&quota')
  return data?.state ? html`<${Use} title="Quota" usage=${data} />` : null
}

export function PrefixQuotas({ path = '' }) {
  /** @type {Live<{rows: Usage[]}>} */
  const { data } = useLive(view('quotas', { name: path }))
  return html`${data?.rows.map(u => html`<${Use} key=${u.path} title="Quota of the prefix ${u.path}" usage=${u} />`)}`
}
