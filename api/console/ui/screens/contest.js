// What the details of locks and elections have in common.
import { html } from '../shared/preact.js'
import { count, date, duration } from '../format.js'
import { clock } from '../live.js'
import { Age, Meter, Name, Section, SessionLink } from '../parts.js'
import { Pager } from '../table.js'

/** @param {{party: Party, label: string, token: string, children?: Content}} props */
export const Holder = ({ party, label, token, children }) => html`
  <div class="holder">
    <span class="note">${label}</span><span class="note num">${token}</span>
    <b><bdi>${party.owner}</bdi></b><span class="token num">${party.token}</span>
    <span class="dim">For <${Age} since=${party.since} /></span><span class="num"><${SessionLink} id=${party.session} /></span>
    ${children && html`<div>${children}</div>`}
  </div>`

/** @param {{title: string, page: Page<Party>, onMove: (offset: number) => void, action?: (p: Party, index: number) => Content}} props */
export function WaitQueue({ title, page, onMove, action }) {
  const now = clock.use()
  const wait = (/** @type {Party} */ p) => Math.max(1, now - Date.parse(p.since))
  return html`
    <${Section} title=${title}>${page.total > 0 && `${count(page.total)}, in order`}<//>
    ${!page.total && html`<p class="dim">Nobody waits.</p>`}
    <ol class="entries" aria-label=${title}>
      ${page.rows.map((p, i) => html`<li key=${p.token}>
        <div class="line">
          <span class="note">${page.offset + i + 1}</span><${Name} text=${p.owner} /><${SessionLink} id=${p.session} />
          <span class="right">${duration(wait(p))}</span>${action?.(p, i)}
        </div>
        ${!action && html`<${Meter} part=${wait(p) / wait(page.rows[0])} />`}
      </li>`)}
    </ol>
    <${Pager} page=${page} onMove=${onMove} />`
}

/** @param {{title: string, history?: Party[]}} props */
export const History = ({ title, history }) => history && html`
  <${Section} title=${title} />
  <ol class="entries" aria-label=${title}>
    ${history.map(p => html`<li>
      <div class="line">
        <code>${p.token}</code><${Name} text=${p.owner} />
        <span class="right">${p.until && duration(Date.parse(p.until) - Date.parse(p.since))}</span>
      </div>
      <p class="note">From ${date(p.since)}, ${p.orderly ? 'transferred' : p.ended}${p.by && ` by ${p.by}`}</p>
    </li>`)}
  </ol>`
