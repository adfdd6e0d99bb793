// The table of guarantees: the checker's verdict on what the clients saw, and what one read got at each level.
/** @import { Event, Guarantee, Run } from './types.js' */
import { html } from './shared/preact.js'
import { about, colour, duration, ofType, remark, violation } from './events.js'
import { Code, Icon } from './parts.js'

/** @typedef {{run: Run, events: Event[], model?: string, read?: string, onModel: (id: string) => void}} Props */

/** @param {Event[]} events @param {string} model */
function verdict(events, model) {
  const by = violation(events, model)?.by
  if (by) {
    const [first, second, ...further] = by
    return html`
      <span class="verdict bad">
        <${Icon} d="M2 2l8 8m0-8l-8 8" /><b>Not given</b> <span class="note">${first} → ${second}</span>
        ${further.length > 0 && html`<span class="note"> with ${further.join(', ')}</span>`}
      </span>`
  }
  return ofType(events, 'answer').length ? html`<span class="verdict dim"><${Icon} d="M1.5 6.5l3 3 6-7" />Kept</span>` : '–'
}

/** @param {Event[]} events @param {string} model @param {string} [read] */
function result(events, model, read) {
  const r = about(events, 'result', read, model)
  if (!r) return html`<td colspan="3" class="dim">${read ? 'waits …' : '–'}</td>`
  const took = html`<td class="num">${duration(r.took)}</td>`
  if (r.error) return html`<td colspan="2" class="bad cut">${r.error}</td>${took}`
  return html`
    <td><span class="value cut ${colour(events, r.zxid)}" title=${r.value}>${r.value ?? '""'}</span></td>
    <td class="num">${r.age === undefined ? '?' : duration(r.age)}</td>${took}`
}

/** @param {Props} props @param {Guarantee} g */
function row({ run, events, model, read, onModel }, g) {
  const [open, isModel, broken] = [g.id === model, run.models.includes(g), violation(events, g.id)]
  const headers = about(events, 'probe', read, g.id)?.headers
  const proviso = !broken && remark(events, g.id)
  return html`
    <tbody class=${open ? 'open' : ''} data-model=${g.id}>
      <tr onClick=${() => onModel(open ? '' : g.id)}>
        <th scope="row"><button aria-expanded=${open}>${g.name} ${g.also && html`<span class="note">${g.also}</span>`}</button></th>
        <td>${verdict(events, g.id)}</td>
        ${isModel && result(events, g.id, read)}
      </tr>
      ${proviso && html`<tr class="remark"><td></td><td colspan="4" class="note">${proviso}</td></tr>`}
      ${open && html`
        <tr class="detail">
          <td colspan=${isModel ? 5 : 2}>
            <p>${g.promise}</p>
            ${broken && html`<p class="bad">${broken.text}</p>`}
            ${headers && html`<p class="note">To get this guarantee, send:</p><${Code} text=${headers.join('\n')} />`}
            <p class="note">${g.cost}</p>
          </td>
        </tr>`}
    </tbody>`
}

/** @param {Props} props */
export function Verdicts(props) {
  const { run, read } = props
  return html`
    <section class="verdicts" aria-label="Verdicts">
      ${run.scenario.guarantees && html`
        <h2>This scenario</h2>
        <table class="extra">${run.scenario.guarantees.map((g) => row(props, g))}</table>`}
      <h2>Eight models</h2>
      <p class="dim">
        Which models were kept in this run, and which does the clients’ chosen level not give?
        Every read is also made at all eight levels: select a read in the diagram.
      </p>
      <table>
        <colgroup><col /><col /><col /><col /><col /></colgroup>
        <thead>
          <tr><td colspan="2"></td><th colspan="3" class="group">${read ?? 'A read'} at this level</th></tr>
          <tr>
            <th>Model</th><th>Chosen level</th><th>Answer</th>
            <th class="num" title="At most this old: the time since the leader confirmed the member's state">Age</th>
            <th class="num">Took</th>
          </tr>
        </thead>
        ${run.models.map((g) => row(props, g))}
      </table>
    </section>`
}
