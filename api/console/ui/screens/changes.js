// The dialog that shows what an upload or an undo changes, and applies exactly that.
import { html, useLayoutEffect, useRef, useState } from '../shared/preact.js'
import { ask, conclude, show } from '../dialogs.js'
import { DataDifference } from '../difference.js'
import { count, plural, sentence } from '../format.js'
import { send } from '../socket.js'

const lines = { create: ['ins', '+'], change: ['div', '~'], delete: ['del', '−'] }

/** What a click has added may be outside the list's window, and the clicked button is gone. */
function useReveal(wanted = false) {
  const element = useRef(/** @type {HTMLElement | null} */ (null))
  useLayoutEffect(() => {
    if (!wanted) return
    element.current?.parentElement?.focus()
    element.current?.scrollIntoView()
  }, [wanted])
  return element
}

/** @typedef {{of: Upload, comparison: Call, compareAgain: () => Promise<Problem | void>}} Props */

/**
 * Reads changes by another comparison, because the member keeps none. If that has another result,
 * its changes aren't those that the user is asked about.
 * @param {Props} props
 */
function useMoreChanges({ of: shown, comparison, compareAgain }) {
  const [{ busy, problem, stale }, setState] = useState(/** @type {{busy?: boolean, problem?: Problem | void, stale?: boolean}} */ ({}))

  /** @type {(query: string) => Promise<NodeChange[]>} */
  async function read(query) {
    setState({ busy: true })
    const { data, problem } = await send({ ...comparison, url: `${comparison.url}&${query}` })
    const same = data?.tag === shown.tag
    setState({ problem, stale: !!data && !same })
    return same ? data.changes : []
  }

  const again = async () => setState({ problem: await compareAgain() })
  const error = (problem || stale) && html`${' '}<span class="note warn" role="alert">
    ${problem ? sentence(problem.detail) : html`The subtree has changed since the comparison.${' '}
      <button type="button" class="link" onClick=${again}>Compare again</button>`}
  </span>`
  return { read, busy, error }
}

/** @param {Props & {change: NodeChange, index: number, firstAdded: boolean}} props */
function Change({ change: c, index, firstAdded, ...props }) {
  const { read, busy, error } = useMoreChanges(props)
  const [whole, setWhole] = useState(/** @type {NodeChange | undefined} */ (undefined))
  const open = async () => setWhole((await read(`offset=${index}&whole=true`))[0])
  const [tag, sign] = lines[c.verb]
  const row = useReveal(firstAdded)
  const value = useReveal(!!whole)

  return html`<${tag} ref=${row}>
    ${sign} <bdi>${c.path}</bdi>${c.details?.map(line => '\n    ' + line)}
    ${c.cut && !whole && html`${'\n    '}<button type="button" class="link" disabled=${busy}
      aria-label="Show the whole value of ${c.path}" onClick=${open}>Show the whole value</button>${error}`}
  <//>
  ${whole && html`<div ref=${value}><${DataDifference} from=${whole.from} to=${whole.to} /></div>`}`
}

const Notes = (/** @type {{of?: string[]}} */ { of }) => of?.map(note => html`<p class="note warn">${sentence(note)}.</p>`)

/** @param {Props} props */
function Changes(props) {
  const { counts, notes, extra, steps } = props.of
  const total = Object.values(counts).reduce((sum, n) => sum + n, 0)
  const [{ changes, addedFrom }, setList] = useState({ changes: props.of.changes, addedFrom: -1 })
  const { read, busy, error } = useMoreChanges(props)
  async function showMore() {
    const more = await read(`offset=${changes.length}`)
    setList({ changes: [...changes, ...more], addedFrom: changes.length })
  }

  return html`
    <p>${total ? Object.entries(counts).map(([verb, n]) => `${plural(n, 'node')} to ${verb}`).join(', ') : 'Nothing to change'}.</p>
    ${total > 0 && html`<div class="diff m" tabindex="0" role="group" aria-label="Differences">
      ${changes.map((change, index) => html`<${Change} ...${{ ...props, change, index }} firstAdded=${index === addedFrom} />`)}
    </div>`}
    ${total > changes.length && html`<p class="pager">
      The list has ${count(changes.length)} of ${plural(total, 'change')}.${' '}
      <button type="button" class="link" disabled=${busy} onClick=${showMore}>Show more</button>${error}
    </p>`}
    ${extra > 0 && html`<p class="note">Not in the file, and kept: ${plural(extra, 'node')}.</p>`}
    ${steps > 1 && html`<p class="note">This takes ${steps} transactions, so others can see the subtree partly changed.</p>`}
    <${Notes} of=${notes} />`
}

/**
 * @typedef {object} Proposal
 * @property {string} title
 * @property {string} [effect]
 * @property {string} button
 * @property {string} done
 * @property {string} name what the user must type if nodes are deleted
 * @property {(tag?: string) => Command} request compares, or applies the difference with that tag
 */

/** @type {(difference: Upload, proposal: Proposal) => void} */
export function askToApply(difference, proposal) {
  const { title, effect, button, done, name, request } = proposal
  if (!difference.steps && !difference.notes) return conclude('Nothing to change')

  async function compareAgain() {
    const { data, problem } = await send(request())
    return problem ?? askToApply(data, proposal)
  }

  // An undo goes on if another client creates one of its nodes while it runs, and has a note then.
  const newNotes = (/** @type {Upload} */ result) => result.notes?.filter(note => !difference.notes?.includes(note)) ?? []
  ask({
    title, button, kind: 'review', command: request(difference.tag), retype: difference.counts.delete ? name : undefined,
    text: html`${effect}<${Changes} of=${difference} comparison=${request()} compareAgain=${compareAgain} />`,
    again: { label: 'Compare again', run: compareAgain },
    done: result => (newNotes(result).length ? '' : done),
    onDone: result => newNotes(result).length && show(`${done}, with exceptions`, html`<${Notes} of=${newNotes(result)} />`),
  })
}
