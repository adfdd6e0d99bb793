import { html, useState } from '../shared/preact.js'
import { coord } from '../cli.js'
import { golang, useCommands } from '../commands.js'
import { Head } from '../dialogs.js'
import { plural, sentence } from '../format.js'
import { escapePath, eventual, signedOut, useLive, view } from '../live.js'
import { Copyable, Facts, Flag, Missing, PathForm, Section } from '../parts.js'
import { inWords, permissions, Places } from '../places.js'
import { go, route } from '../route.js'
import { authorization, send } from '../socket.js'
import { Table } from '../table.js'
import { unsaved } from '../unsaved.js'

/** The ID of a digest identity has a password hash, which doesn't belong on a screen. */
const nameOf = (/** @type {Identity} */ i) => (i.scheme === 'digest' ? i.id.split(':')[0] : i.id)
const label = (/** @type {Identity} */ i) => `${i.scheme}:${nameOf(i)}`

/** Any name and password make a digest identity. A member checks only those of the option super. */
const isVerified = (/** @type {Identity[]} */ all) => all.some(i => ['user', 'x509', 'super'].includes(i.scheme))

/** @param {Identity[]} all */
export function userName(all) {
  const name = all.filter(i => ['user', 'x509', 'digest'].includes(i.scheme)).map(nameOf).at(0)
  return name === undefined || isVerified(all) ? name : `${name} (not verified)`
}

/** @param {{acl: Grant[]}} props */
export const Grants = ({ acl }) => html`<dl class="facts">${acl.map(g => html`<div><dt class="m">${label(g)}</dt><dd>${inWords(g.perms) || 'Nothing'}</dd></div>`)}</dl>`

/** The screen that has led here, or the first one. */
let origin = route.value.screen === 'access' ? { screen: 'cluster', name: '' } : route.value
route.listeners.add(to => to.screen !== 'access' && (origin = to))

function SignIn() {
  const reason = signedOut.use()
  async function submit(/** @type {Event & {currentTarget: HTMLFormElement}} */ e) {
    e.preventDefault()
    const secret = e.currentTarget.secret.value.trim().replace(/^Bearer +/i, '')
    const header = secret.includes(':') ? 'Basic ' + btoa(String.fromCharCode(...new TextEncoder().encode(secret))) : 'Bearer ' + secret
    const { data, problem } = await send({ url: '/v1/whoami', authorization: header })
    signedOut.set(problem?.detail ?? '')
    if (problem) return
    authorization.set(header)

    // A user who has asked about a path gets the answer here.
    if (!route.value.name && isVerified(data.identities)) go(origin.screen, origin.name)
  }
  return html`<form class="box sign-in" onSubmit=${submit}>
    <label>Token of an account, or USER:PASSWORD<input class="input m" name="secret" type="password" autocomplete="current-password" required /></label>
    ${reason && html`<p role="alert" class="bad">${sentence(reason)}</p>`}
    ${!isSecureContext && html`<${Flag} kind="warn">This connection isn’t encrypted<//>`}
    <div class="line"><button class="btn main">Sign in</button><p class="note">For this tab and this cluster only.</p></div>
  </form>`
}

function SignOut() {
  const { length } = unsaved()
  return html`<button class="btn pager ${length ? 'danger' : ''}" onClick=${() => authorization.set('')}>
    Sign out${length > 0 && `, and discard ${plural(length, 'unsaved change')}`}
  </button>`
}

/** @param {{path: string, identities: Identity[]}} props */
function Explanation({ path, identities }) {
  /** @type {Live<Rights>} */
  const { data: rights, problem } = useLive(view('rights', { name: path }))
  /** @type {{path: string, acl: Grant[], prefix?: boolean} | undefined} */
  const rule = useLive(rights?.administrator && eventual('/v1/rules' + escapePath(path))).data?.rule
  const who = identities.find(i => i.scheme === 'user')?.id ?? 'anyone'
  const test = coord.testRule(who, path)
  useCommands(rights?.rules && {
    title: 'As an administrator, show the rule that decides', url: `/v1/rules${escapePath(path)}?for=${encodeURIComponent(who)}`, coord: test,
    go: golang`rights, _, err := coord.Ask(ctx, client, spec.ReadRule, &spec.RuleQuery{NodePath: spec.NodePath{Path: ${path}}, For: ${who}})`,
  })
  if (problem?.status === 401) return html`<p class="box empty">The rules of this cluster allow nothing without an account. Sign in first.</p>`
  if (!rights) return html`<${Missing} problem=${problem} />`

  const rows = permissions.map(([letter, word]) => {
    if (!rights.perms.includes(letter)) return { word, refused: true, why: 'The nearest rule at or above this path doesn’t grant it to you.' }
    if (rights.denied_by_acl.includes(letter)) return { word, refused: true, why: 'The node’s own ACL doesn’t grant it to you.' }
    if (rights.administrator) return { word, why: 'You are an administrator.' }
    return { word, why: (rights.rules ? 'A rule grants it.' : 'The cluster has no rules.') + ('cd'.includes(letter) ? ' The parent’s ACL must grant it too.' : '') }
  })
  /** @type {Column<typeof rows[0]>[]} */
  const columns = [
    { title: 'Action', width: 110, cell: r => html`<b>${r.word}</b>` },
    { title: 'Result', width: 110, cell: r => (r.refused ? html`<${Flag} kind="bad">Refused<//>` : 'Allowed') },
    { title: 'Why', cell: r => r.why },
  ]
  return html`
    <${Table} label="Your rights" columns=${columns} rows=${rows} id=${({ word = '' }) => word} />
    ${rule && html`<${Section} title="The rule of ${rule.prefix ? 'the prefix ' : ''}${rule.path} applies" /><${Grants} acl=${rule.acl} />`}
    ${rights.perms.length < permissions.length && html`<${Section} title="An administrator can look up the rule" /><${Copyable} text=${test} />`}`
}

/** @param {{name: string, identities?: Identity[]}} props */
export function Access({ name, identities }) {
  const path = name.replace(/^\/?/, '/')
  const [checks, setChecks] = useState(0)
  useCommands({ title: 'Show who you are', url: '/v1/whoami', coord: coord.whoAmI(), go: 'caller, _, err := coord.Ask(ctx, client, spec.WhoAmI, &spec.None{})' })
  if (!identities) return html`<div class="pane"><${Head}>Access<//><${Missing} /></div>`
  const unverified = !isVerified(identities) && identities.some(i => i.scheme === 'digest')
  function check(to = '') {
    setChecks(checks + 1)
    go('access', to)
  }
  return html`<div class="pane">
    <${Head}>Access<//>
    <div class="access">
      <section>
        <${Section} title="Who am I?" />
        <${Facts} of=${{ [unverified ? 'Name' : 'Signed in as']: html`<b>${userName(identities) ?? 'Nobody'}</b>`, Identities: identities.map(i => html`<p class="m">${label(i)}</p>`) }} />
        ${unverified && html`<p class="note">Nothing was verified: every name and password is accepted. With a wrong password, the rules and ACLs for this name don’t apply to you.</p>`}
        ${authorization.value ? html`<${SignOut} />` : html`<${SignIn} />`}
      </section>
      <section>
        <${Places} />
        <${Section} title="What may I do at a path?" />
        <div class="tools"><${PathForm} label="Path" path=${path} button="Check" onSubmit=${check} /></div>
        <${Explanation} key=${checks + path} path=${path} identities=${identities} />
      </section>
    </div>
  </div>`
}
