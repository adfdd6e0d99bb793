// The frame of the page, for a running lab or a saved run.
/** @import { Run } from './types.js' */
import { html, render, useEffect, useState } from './shared/preact.js'
import { ThemeButton } from './shared/theme.js'
import { named, Segments, Select } from './parts.js'
import { Player } from './player.js'
import { useLab } from './server.js'

const Brand = () => html`
  <span class="brand">
    <svg width="18" height="16" fill="currentColor" aria-hidden="true"><path d="M0 5h4v11H0zM7 0h4v16H7zM14 5h4v11h-4z" /></svg>coord
  </span>`

/** @param {{run: Run, onVariant?: (id: string) => void}} props */
const Title = ({ run: { scenario, variant }, onVariant }) => html`
  <div class="title">
    <div><h1>${scenario.name}</h1><p class="dim">${scenario.question}</p></div>
    ${scenario.choice && html`
      <div>
        <p class="note">${scenario.choice}</p>
        <${Segments} label=${scenario.choice} options=${named(onVariant ? scenario.variants : [variant])} value=${variant.id}
          disabled=${!onVariant} onChange=${onVariant} />
      </div>`}
  </div>`

function Live() {
  const { scenarios, run, send, problem, forgetRefusal } = useLab()
  const [starts, setStarts] = useState(0) // in progress
  const starting = starts > 0
  const [seed, setSeed] = useState('1')
  useEffect(() => setSeed(`${run?.seed ?? 1}`), [run?.id])
  const current = run?.scenario.id

  async function start(scenario = '', variant = '') {
    setStarts((n) => n + 1)
    await send('POST', 'run', { scenario, variant, seed: +seed >>> 0 })
    setStarts((n) => n - 1)
  }
  /** @param {SubmitEvent} e */
  function again(e) {
    e.preventDefault()
    start(current, run?.variant.id)
  }
  const edit = (/** @type {{target: HTMLInputElement}} */ e) => setSeed(e.target.value)

  return html`
    <div class="app">
      <nav class="rail" aria-label="Scenarios">
        <${Brand} />
        <p class="note">Scenarios</p>
        ${scenarios.map((s, i) => html`
          <button aria-current=${s.id === current} onClick=${() => start(s.id)}><span class="note">${i + 1}</span>${s.name}</button>`)}
        ${location.pathname.endsWith('/ui/lab/') && html`<hr /><div class="items"><a href="../">Console</a></div>`}
      </nav>
      <header class="bar">
        <b>Consistency lab</b>
        <span class="note cut" role="status">${starting ? 'Starting a new cluster …' : 'Three real members on this machine, about 5 ms apart'}</span>
        ${run && html`
          <form onSubmit=${again}>
            <label class="note" title="The seed determines the latencies of the links">
              Seed <input inputmode="numeric" pattern="[0-9]{1,9}" required value=${seed} onInput=${edit} />
            </label>
            <button class="btn">Run again</button>
            <a class="btn" href="run" download="${current}-${run.variant.id}.json">Save JSON</a>
            <a class="btn" href="run.html" download="">Save HTML</a>
          </form>`}
        <${ThemeButton} />
        <${Select} label="Scenario" options=${named(scenarios)} value=${current} onChange=${start} />
      </header>
      <main class="page" aria-busy=${starting} onInput=${forgetRefusal}>
        ${problem && html`<p class="problem" role="alert">${problem}</p>`}
        ${run
          ? html`
            <div class="lab">
              <${Title} run=${run} onVariant=${(id = '') => start(current, id)} />
              <${Player} key=${run.id} run=${run} send=${send} />
            </div>`
          : html`<p class="empty dim">Starting three members …</p>`}
      </main>
    </div>`
}

/** @param {{run: Run}} props */
const Saved = ({ run }) => html`
  <div class="app saved">
    <header class="bar"><${Brand} /><span class="note cut">A saved run of the consistency lab, with seed ${run.seed}</span><${ThemeButton} /></header>
    <main class="page"><div class="lab"><${Title} run=${run} /><${Player} run=${run} /></div></main>
  </div>`

const saved = document.getElementById('saved')?.textContent
render(saved ? html`<${Saved} run=${JSON.parse(saved)} />` : html`<${Live} />`, document.body)
