import { html, useMemo, useRef } from '../shared/preact.js'
import { ApplicationWarnings } from '../attention.js'
import { coord } from '../cli.js'
import { useCommands } from '../commands.js'
import { Head } from '../dialogs.js'
import { count, date, duration, milliseconds, plural, sentence, size } from '../format.js'
import { clock, isRefusal, oldSince, useLive } from '../live.js'
import { Facts, Flag, Missing, Name, Section, Sign } from '../parts.js'
import { Table } from '../table.js'
import { Warning } from '../warning.js'

const verdicts = { healthy: 'Healthy', degraded: 'Degraded', no_quorum: 'No quorum', could_not_tell: 'Unclear' }
const severity = (/** @type {Health} */ h) => (h.status === 'no_quorum' ? 'bad' : 'warn')

/**
 * A bar for each voter: the leader's is taller, that of a lost voter is an outline.
 * @param {{members: Health['members'], leader?: string, without?: string}} props
 */
function Quorum({ members, leader, without }) {
  const voters = members.filter(m => !m.learner)
  return html`<svg class="sign" width=${voters.length * 7} height="14" aria-hidden="true">
    ${voters.map((m, i) => m.up && m.name !== without
      ? html`<rect x=${i * 7} y=${m.name === leader ? 0 : 4} width="5" height="14" fill="currentColor" />`
      : html`<rect x=${i * 7 + 0.5} y="4.5" width="4" height="9" fill="none" stroke="currentColor" stroke-dasharray="2 1.5" />`)}
  </svg>`
}

/** @param {Live<Health> & {concerns: string, unchecked: string}} props */
export function Verdict({ data, problem, concerns, unchecked }) {
  const old = oldSince.use() > 0
  if (isRefusal(problem)) return html`<a class="verdict" href="#access">Sign in to see the cluster’s health</a>`
  if (!data) return html`<span class="verdict dim">${problem?.detail ?? 'Checking the cluster…'}</span>`
  const colour = data.status === 'healthy' ? '' : severity(data)
  const unknown = old && (data.status === 'healthy' || data.status === 'degraded')
  return html`<a class="verdict" href="#cluster">
    <span class=${colour || 'dim'}><${Quorum} ...${data} /></span>
    <span class="cut">${unknown ? html`<b class="warn">Unknown:</b> was ${verdicts[data.status].toLowerCase()}`
      : concerns && !colour ? html`<b class="warn">Needs attention:</b> ${concerns}<span class="dim wide"> · the members are healthy</span>`
      : unchecked && !colour ? html`<b>Not all ${unchecked} were checked</b><span class="dim wide"> · the members are healthy</span>`
      : html`<b class=${colour}>${verdicts[data.status]}:</b> ${data.meaning[0]}`}</span>
  </a>`
}

/**
 * A member that is down has two findings: its absence, and the links to it, which only their text
 * names. They make one warning, because a broken link is one of the causes of an absence.
 * @param {{findings: HealthFinding[]}} props
 */
function HealthWarnings({ findings }) {
  /** @type {(absence: HealthFinding) => HealthFinding[]} */
  const linksOf = ({ kind, members }) =>
    kind === 'down' ? findings.filter(f => f.kind === 'peer-unreachable' && f.problem.includes(` (${members?.[0]})`)) : []
  const merged = findings.flatMap(linksOf)

  return findings.filter(f => !merged.includes(f)).map(f => {
    const links = linksOf(f)
    const steps = [f, ...links].flatMap(x => x.steps).map(s => ({ advice: sentence(s.advice), command: s.command && coord.repair(s.command) }))
    return html`<${Warning} key=${`${f.kind} ${f.members}`} kind=${f.severity === 'critical' ? 'bad' : 'warn'}
      text=${f.problem} steps=${steps} urgent=${f.check === 'quorum'}>
      ${links.map(link => html`<p class="note">${link.problem}</p>`)}
      <p class="note">${f.severity} · ${f.check}</p>
    <//>`
  })
}

/** @param {{member: Member, status: Status}} props */
function IfItFails({ member, status }) {
  const voters = status.members.filter(m => !m.learner)
  const spare = voters.filter(m => m.up).length - Math.floor(voters.length / 2) - 1
  const current = !oldSince.use() && !!status.leader
  if (member.up && spare > 0 && !current) return html`<span class="outcome dim">Unknown: this data may be old.</span>`

  function outcome() {
    if (!member.up) return 'It is down already.'
    if (member.learner) return 'Nothing stops. It has no vote.'
    if (voters.length === 1) return 'The service stops.'
    if (spare < 0) return 'Writes have stopped already.'
    if (spare === 0) return 'Writes stop. Eventual reads go on.'
    return member.leader ? 'Writes pause for an election, about 1 s.' : 'Nothing stops.'
  }

  // Outlines with few bars, or none, look like characters that the font lacks.
  if (member.up && !member.learner && spare <= 0) return html`<span class="outcome warn"><${Sign} kind="warn" />${outcome()}</span>`
  return html`<span class="outcome dim"><${Quorum} members=${status.members} leader=${status.leader} without=${member.name} />${outcome()}</span>`
}

/** @type {(member: Member, status: Status) => Content} */
function role(m, status) {
  if (m.up) return m.leader ? html`<b>Leader</b>` : m.learner ? 'Learner' : status.leader ? 'Follower' : 'Voter'
  const report = status.reports[m.id]
  // Without a report, the member was down when this one started.
  const since = report && (report.free ? `Since ${date(clock.value - report.age)}` : `Since before ${status.name} started`)
  return html`<${Flag} kind="warn"><span title=${since}>Down${report && ` for ${report.free ? '' : 'over '}${duration(report.age)}`}</span><//>`
}

const roundTrip = (ms = 0) => (ms ? ms.toFixed(ms < 1 ? 2 : 1) + ' ms' : '–')

/** @type {(member: Member, status: Status) => Content} */
function disk(m, status) {
  const free = status.reports[m.id]?.free
  if (!m.up || free === undefined) return '–'
  return free < 2 ** 59 ? size(free) : status.free_bytes > 2 ** 59 ? 'In memory' : '–'
}

/** @type {(status: Status) => Column<Member>[]} */
const columns = status => [
  { title: 'Member', width: '12%', cell: m => html`<b><${Name} text=${m.name} /></b>` },
  { title: 'Role', width: 184, cell: m => role(m, status) },
  { title: 'Peer address', width: '15%', class: 'm optional', cell: m => html`<${Name} text=${m.peer_addr || '–'} />` },
  { title: 'Entries behind', width: 104, class: 'num', cell: m => (m.up && status.reports[m.id] ? count(status.reports[m.id].behind) : '–') },
  { title: 'Round trip', width: 90, class: 'num', cell: m => (m.self ? html`<span class="dim">Local</span>` : m.up ? roundTrip(milliseconds(m.rtt)) : '–') },
  { title: 'Free disk', width: 90, class: 'num', cell: m => disk(m, status) },
  { title: 'If it fails now', cell: m => html`<${IfItFails} member=${m} status=${status} />` },
]

/** @param {{title: string, samples: Sample[], value: (s: Sample, i: number) => number, format?: (n?: number) => string}} props */
function Figure({ title, samples, value, format = count }) {
  const values = samples.map(value)
  const peak = Math.max(...values, 0)
  const [from, to] = [samples[0]?.uptime, samples.at(-1)?.uptime ?? 0]
  const y = (v = 0) => 30 - (v / (peak || 1)) * 24
  const points = values.length > 1 ? values.map((v, i) => `${(100 * (samples[i].uptime - from)) / (to - from)},${y(v)}`).join(' ') : `0,${y(peak)} 100,${y(peak)}`
  return html`<div>
    <span class="note">${title}</span>
    <p class="line"><b>${values.length ? format(values.at(-1)) : '–'}</b><span class="note right">peak ${format(peak)}</span></p>
    <svg viewBox="0 0 100 32" preserveAspectRatio="none" aria-hidden="true"><polygon points="0,32 ${points} 100,32" /><polyline points=${points} /></svg>
  </div>`
}

/**
 * The member has a sample for every 10 seconds of the last hour. The page adds its own, so that the figures are current.
 * @param {{status: Status}} props
 */
function Load({ status }) {
  /** @type {Sample[]} */
  const past = useLive('/ui/views/load', 10_000).data ?? []
  const kept = useRef(/** @type {Sample[]} */ ([]))
  const now = milliseconds(status.uptime)
  const own = useMemo(() => (kept.current = [...kept.current.filter(s => s.uptime < now && s.uptime > now - 60_000), { ...status, uptime: now }]), [status])
  const all = [...past.filter(s => s.uptime < own[0].uptime - 1000), ...own]
  const span = now - all[0].uptime
  return html`
    <${Section} title="Load of ${status.name}">${span > 59 * 60_000 ? 'The last hour' : span >= 1000 && `The last ${duration(span)}`}<//>
    <div class="box figures">
      <${Figure} title="Log entries a second" samples=${all.slice(1)}
        value=${(/** @type {Sample} */ s, i = 0) => (1000 * (s.applied - all[i].applied)) / (s.uptime - all[i].uptime)} />
      <${Figure} title="Requests in progress" samples=${all} value=${(/** @type {Sample} */ s) => s.pending} />
      <${Figure} title="Sessions and leases" samples=${all} value=${(/** @type {Sample} */ s) => s.sessions + s.leases} />
      <${Figure} title="Data in memory" samples=${all} value=${(/** @type {Sample} */ s) => s.memory_used} format=${size} />
    </div>`
}

const hex = (zxid = '0') => '0x' + BigInt(zxid).toString(16)

/** @type {Column<StandbyServer>[]} */
const followed = [
  { title: 'Server', width: '12%', cell: s => html`<b>${s.id}</b>` },
  { title: 'State', width: 184, cell: s => html`<${Flag} kind=${/^(running|final)$/.test(s.state) ? '' : 'warn'}>${s.state}${s.fenced && ', fenced'}<//>` },
  { title: 'Last zxid', width: '15%', class: 'm', cell: s => (s.source ? hex(s.zxid) : '–') },
  { title: 'Log', class: 'm optional', cell: s => html`<${Name} text=${s.source || '–'} />` },
]

/** @param {{of: Standby}} props */
function Standby({ of: s }) {
  const problem = s.problem || (s.digest === 'differs' && 'the digests differ')
  const verdict = s.state === 'ended' ? `Ended: ${problem}` : problem ? `Can't open: ${problem}` : s.state === 'opening' ? 'Opening' : 'Ready to open'
  const facts = [
    { 'Last zxid': html`<code>${hex(s.zxid)}</code>`, Written: date(s.time) },
    { Behind: plural(s.behind, 'record'), Digest: s.digest },
    { 'Must stop': `${s.needed} of ${plural(s.servers.length, 'server')}` },
  ]
  return html`
    <${Section} title="Standby of ZooKeeper">${verdict}.<//>
    <div class="columns">${facts.map(of => html`<${Facts} of=${of} />`)}</div>
    <${Section} title="Voters of ZooKeeper" />
    <${Table} label="Voters of ZooKeeper" columns=${followed} rows=${s.servers} id=${(/** @type {StandbyServer} */ x) => String(x.id)} />`
}

/** @param {{health: Live<Health>}} props */
export function Cluster({ health }) {
  /** @type {Live<Status>} */
  const { data: status, problem } = useLive('/ui/views/cluster')
  useCommands(
    { title: 'Show what is wrong', url: '/v1/cluster/health', coord: coord.status(), go: 'report, _, err := coord.Ask(ctx, client, spec.ShowHealth, &spec.HealthWait{})' },
    { title: 'Show the members as JSON', url: '/v1/cluster', coord: coord.statusAsJSON(), go: 'status, _, err := coord.Ask(ctx, client, spec.ShowCluster, &spec.None{})' },
  )
  if (!status) return html`<div class="pane"><${Head}>Cluster<//><${ApplicationWarnings} /><${Missing} problem=${problem} /></div>`
  status.members.sort((a, b) => (a.name < b.name ? -1 : 1)) // as in the verdict
  const voters = status.members.filter(m => !m.learner).length
  const findings = health.data?.findings ?? []
  const notes = findings.filter(f => f.severity === 'note')
  const facts = [
    { Release: health.data?.members.find(m => m.name === status.name)?.version, 'Running for': duration(milliseconds(status.uptime)), 'State version': count(status.state_level) },
    { Cluster: html`<code>${status.cluster}</code>`, Term: count(status.term), 'Leader changes': count(status.leader_changes) },
    { 'Log on disk': size(status.log_bytes), Checkpoint: size(status.checkpoint_bytes), 'Memory for data': status.memory_limit ? size(status.memory_limit) : 'No limit' },
  ]
  return html`<div class="pane">
    <${Head}>Cluster<//>
    <${HealthWarnings} findings=${findings.filter(f => f.severity !== 'note')} />
    <${ApplicationWarnings} />
    ${status.standby && html`<${Standby} of=${status.standby} />`}
    <${Section} title="Members">
      ${plural(voters, 'voter')}, ${Math.floor(voters / 2) + 1} needed. Round trips are from ${status.name}.
    <//>
    <${Table} label="Members" columns=${columns(status)} rows=${status.members} id=${(/** @type {Member} */ m) => m.name} />
    ${notes.length > 0 && html`<${Section} title="Notes" /><${HealthWarnings} findings=${notes} />`}
    <${Load} key=${status.boot} status=${status} />
    <${Section} title="About ${status.name}" />
    <div class="columns">${facts.map(of => html`<${Facts} of=${of} />`)}</div>
  </div>`
}
