// The jobs of coord once.
import { html } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { ask } from '../dialogs.js'
import { date, exactDuration } from '../format.js'
import { nodeURL, useLive, view } from '../live.js'
import { Action, Age, Copyable, Facts, Flag, Missing, Name, Section } from '../parts.js'
import { ReadOnly, useRights } from '../rights.js'
import { DetailsHead, ListScreen } from '../table.js'
import { Holder } from './contest.js'

const has = (/** @type {Job} */ job, kind = '') => !!job.concerns?.some(c => c.kind === kind)
const took = (/** @type {JobRecord} */ r) => exactDuration(Date.parse(r.ended) - Date.parse(r.began))
const status = (/** @type {JobRecord} */ r) => r.status || (r.failed ? 'failed' : '–')

/**
 * The token is the zxid that has created the run's node, so no later run has this ETag.
 * @type {(name: string, token: string) => Command}
 */
const stopping = (name, token) => ({
  title: 'Stop this run', method: 'DELETE', url: nodeURL(`/once/${name}/run`), if_match: `"${token}.0"`, coord: coord.stopRun(name, token),
  go: golang`err := client.Delete(ctx, ${`/once/${name}/run`}, coord.IfMatch(&coord.Node{Stat: coord.Stat{Mzxid: ${BigInt(token)}}}))`,
})

/** @type {(name: string, run: Party) => void} */
const confirmStop = (name, run) => ask({
  title: `Stop the run of ${name}?`,
  text: html`<bdi>${run.owner}</bdi> is told to stop, and the next start may run the job. Work that isn’t fenced may go on until its program notices. A stopped run leaves no record, so the last result stays that of an earlier run.`,
  retype: name, button: 'Stop the run', done: 'The run was told to stop', command: stopping(name, run.token),
  outdated: 'This run has ended already',
})

/** @param {Job} job */
function state(job) {
  const failed = !job.run && has(job, 'failed_run') ? 'failed' : undefined
  const trouble = ['damaged', 'overdue', 'unfinished'].find(kind => has(job, kind)) ?? failed
  return html`<${Flag} kind=${trouble && 'warn'}>${(trouble ?? job.state).replace(/^./, c => c.toUpperCase())}<//>`
}

/** @type {Record<string, string>} */
const meanings = {
  due: 'The next start runs the job.',
  running: 'Other starts are skipped while it runs.',
  overdue: 'The run has lasted for nearly its whole interval. Every start fails until it ends.',
  done: 'The job has run in this period, so other starts are skipped.',
  failed: 'The run of this period has failed, but it counts, so other starts are skipped.',
  unfinished: 'The run of this period was stopped, or its session has ended. The next start runs the job again, unless it asks for at most once.',
  damaged: 'The record of its last run is damaged, so the job can’t start. Delete that record:',
}

/** @param {Job} job */
function meaning(job) {
  if (job.run?.overdue) return meanings.overdue
  return job.state === 'done' && has(job, 'failed_run') ? meanings.failed : meanings[job.state || 'damaged']
}

function Details({ name = '' }) {
  /** @type {Live<Job>} */
  const { data: job, problem } = useLive(view('job', { name }))
  const { known, mayBelow } = useRights(`/once/${name}`)
  const { run, last } = job ?? {}
  useCommands(
    { title: 'Show this job', url: '/v1/once/' + encodeURIComponent(name), go: golang`job, _, err := coord.Ask(ctx, client, spec.ReadOnce, &spec.Named{Name: ${name}})` },
    run && stopping(name, run.token),
  )
  if (!job) return html`<${Missing} problem=${problem} />`

  const facts = last && {
    Result: html`<bdi class=${has(job, 'failed_run') ? 'warn' : null}>${status(last)}</bdi>`,
    'Run by': html`<bdi>${last.owner}</bdi>`, Began: date(last.began), Took: took(last), Token: html`<code>${last.token}</code>`,
  }
  return html`
    <${DetailsHead} name=${name}>
      ${run && (mayBelow('d') ? html`<${Action} kind="danger" onClick=${() => confirmStop(name, run)}>Stop…<//>` : known && html`<${ReadOnly} path="/once/${name}" />`)}
    <//>
    <p>${state(job)}</p>
    <p class="dim">${meaning(job)}</p>
    ${run && html`<${Holder} party=${run} label="Run by" token="Token" />`}
    ${has(job, 'damaged') ? html`<div class="pager"><${Copyable} text=${coord.deleteLastRun(name)} /></div>` : html`
      <${Section} title="Last finished run" />
      ${facts ? html`<${Facts} of=${facts} />` : html`<p class="dim">No run has finished.</p>`}`}`
}

/** @param {Job} job */
function result(job) {
  if (!job.last) return '–'
  if (!has(job, 'failed_run')) return html`<bdi>${status(job.last)}</bdi>`
  return html`<div><bdi class="warn">${status(job.last)}</bdi><div class="dim">failed on <bdi>${job.last.owner}</bdi></div></div>`
}

/** The present run has no columns of its own, which leaves room for the last run and its result. */
const present = (/** @type {Job} */ job) => html`<div>
  ${state(job)}
  ${job.run && html`<div class="dim">began <${Age} since=${job.run.since} /> ago<${Name} text=${job.run.owner} /></div>`}
</div>`

/** @type {import('../table.js').List<Job>} */
const list = {
  title: 'Jobs', view: 'jobs', order: 'those that need attention first', id: j => j.once,
  columns: [
    { title: 'Job', cell: j => html`<${Name} text=${j.once} />` },
    { title: 'State', width: '20%', cell: present },
    { title: 'Last run', width: 120, class: 'num', cell: j => (j.last ? html`<span><${Age} since=${j.last.began} /> ago</span>` : '–') },
    { title: 'Took', width: 88, class: 'num optional roomy', cell: j => (j.last ? took(j.last) : '–') },
    { title: 'Result', width: '32%', cell: result },
  ],
  empty: { title: 'There is no job', command: coord.exampleJob() },
  Details,
  note: page => page.total > 2500 && 'Only the first 2,500 names are checked for that order. The filter finds any job.',
}

export function Jobs() {
  useCommands({ title: 'List the jobs', url: '/v1/once', coord: coord.jobs(), go: 'page, _, err := coord.Ask(ctx, client, spec.ListOnce, &spec.Page{})' })
  return html`<${ListScreen} ...${list} />`
}
