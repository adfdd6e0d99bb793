// The controls for faults and for operations of clients.
/** @import { Run, Send } from './types.js' */
import { html, useState } from './shared/preact.js'
import { clients, condition, members } from './events.js'
import { named, Segments, Select } from './parts.js'

const links = Object.entries({ joined: 'Joined', slow: 'Slow', no_send: 'Can’t send', no_receive: 'Can’t receive', cut: 'Cut off' })
const processes = Object.entries({ running: 'Runs', paused: 'Paused', killed: 'Killed' })
const operations = Object.entries({ write: 'writes', read: 'reads', tell: 'tells' })

/** @param {{run: Run, name: string, send: Send}} props */
function Member({ run, name, send }) {
  const { link, process, clock = 1 } = condition(run.events, name) ?? {}
  const speeds = [...new Set([0.25, 0.5, 1, 2, 4, clock])].map((s) => [`${s}`, `Clock × ${s}`])
  const set = (/** @type {object} */ change) => send('PUT', `members/${name}`, change)
  return html`
    <div class="controls faults">
      <b title=${run.members[name]}>${name}</b>
      <${Segments} label="Link of ${name}" options=${links} value=${link} onChange=${(link = '') => set({ link })} />
      <${Segments} label="Process of ${name}" options=${processes} value=${process} onChange=${(process = '') => set({ process })} />
      <${Select} label="Clock of ${name}" options=${speeds} value=${`${clock}`} onChange=${(speed = '') => set({ clock: +speed })} />
    </div>`
}

/** @param {{run: Run, send: Send}} props */
function Operation({ run, send }) {
  const [form, setForm] = useState({ client: 'A', op: 'write', value: 'new', member: 'n1', level: run.variant.level, to: 'B' })
  const others = clients.filter((c) => c !== form.client)
  const shown = { ...form, to: others.includes(form.to) ? form.to : others[0] }
  const { client, ...action } = shown
  /** @param {keyof typeof form} field @param {string} label @param {string[][]} options */
  const select = (field, label, options) =>
    html`<${Select} label=${label} options=${options} value=${shown[field]} onChange=${(v = '') => setForm({ ...form, [field]: v })} />`
  const edit = (/** @type {{target: HTMLInputElement}} */ e) => setForm({ ...form, value: e.target.value })
  /** @param {SubmitEvent} e */
  function submit(e) {
    e.preventDefault()
    send('POST', `clients/${client}`, action)
  }
  return html`
    <form class="controls" onSubmit=${submit}>
      ${select('client', 'Client', clients.map((c) => [c, `Client ${c}`]))}
      ${select('op', 'Operation', operations)}
      ${form.op === 'write' && html`<input aria-label="Value" maxlength="64" value=${form.value} onInput=${edit} />`}
      ${form.op === 'read' && select('level', 'Level', named(run.models))}
      ${form.op === 'tell'
        ? select('to', 'Receiver', others.map((c) => [c, `Client ${c}`]))
        : html`<span class="dim">at</span>${select('member', 'Member', members.map((m) => [m]))}`}
      <button class="btn">Send</button>
    </form>`
}

/** @param {{run: Run, send: Send}} props */
export const Controls = ({ run, send }) => html`
  <h2>Break it yourself <span class="note">Each control acts on the real cluster at once</span></h2>
  ${members.map((name) => html`<${Member} run=${run} name=${name} send=${send} />`)}
  <${Operation} run=${run} send=${send} />`
