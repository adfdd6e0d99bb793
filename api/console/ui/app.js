// The frame of the console: top bar, navigation, keys.
import { html, render, useEffect, useLayoutEffect } from './shared/preact.js'
import { ThemeButton } from './shared/theme.js'
import { attention as concernsByScreen, Badge, summary, unchecked } from './attention.js'
import { Banners } from './banners.js'
import './clicks.js'
import { Overlays } from './dialogs.js'
import { address, home } from './home.js'
import { oldSince, pulse, useLive, wasCurrent } from './live.js'
import { Age, Flag, Name } from './parts.js'
import { go, route } from './route.js'
import { Search } from './search.js'
import { authorization, position } from './socket.js'
import { Access, userName } from './screens/access.js'
import { Accounts } from './screens/accounts.js'
import { Cluster, Verdict } from './screens/cluster.js'
import { Configuration } from './screens/config/list.js'
import { Elections } from './screens/elections.js'
import { Events } from './screens/events.js'
import { Jobs } from './screens/jobs.js'
import { Locks } from './screens/locks.js'
import { Queues } from './screens/queues.js'
import { Services } from './screens/services.js'
import { Sessions } from './screens/sessions.js'
import { Tree } from './screens/tree.js'

const screens = [
  { id: 'cluster', key: 'c', title: 'Cluster', Screen: Cluster },
  { id: 'tree', key: 't', title: 'Tree', Screen: Tree },
  { id: 'events', key: 'w', title: 'Live events', Screen: Events },
  { id: 'locks', key: 'l', title: 'Locks', Screen: Locks, separated: true },
  { id: 'elections', key: 'e', title: 'Elections', Screen: Elections },
  { id: 'sessions', key: 's', title: 'Sessions', Screen: Sessions },
  { id: 'services', key: 'v', title: 'Services', Screen: Services },
  { id: 'queues', key: 'q', title: 'Queues', Screen: Queues },
  { id: 'jobs', key: 'j', title: 'Jobs', Screen: Jobs },
  { id: 'config', key: 'f', title: 'Configuration', Screen: Configuration },
  { id: 'access', key: 'a', title: 'Access', Screen: Access, separated: true },
  { id: 'accounts', key: 'u', title: 'Accounts', Screen: Accounts },
]

let lastKey = ''
addEventListener('keydown', e => {
  if (e.ctrlKey || e.metaKey || e.altKey || document.activeElement?.closest('input, textarea, dialog[open]')) return
  const screen = lastKey === 'g' && screens.find(s => s.key === e.key)
  lastKey = e.key
  if (screen) {
    go(screen.id)
    document.querySelector('main')?.focus()
  } else if (e.key === '/') {
    e.preventDefault()
    document.getElementById('search')?.focus()
  }
})

function Freshness() {
  const [since, zxid, { member }] = [oldSince.use(), position.use(), pulse.use()]
  if (!wasCurrent.use()) return since ? html`<${Flag} kind="warn">Age unknown<//>` : html`<span class="live">Checking…</span>`
  if (since) return html`<${Flag} kind="warn"><span><${Age} since=${since} /> old</span><//>`
  return html`<span class="live" title="The member that serves this page, and its zxid"><i />Live<span class="wide">on ${member}${zxid && ` · zxid ${zxid}`}</span></span>`
}

const LabLink = () => pulse.use().lab && html`<a href="lab/">Consistency lab</a>`

function App() {
  const { screen, name } = route.use()
  const current = screens.find(s => s.id === screen) ?? screens[0]
  /** @type {Live<Health>} */
  const health = useLive('/v1/cluster/health?wait=2s')
  /** @type {Identity[] | undefined} */
  const identities = useLive('/v1/whoami').data?.identities
  const attention = concernsByScreen.use()
  const concerns = summary(attention)
  const alarm = oldSince.use() || concerns || (health.data && health.data.status !== 'healthy')
  const cluster = home.use()
  useEffect(() => void (document.title = `${alarm ? '(!) ' : ''}${current.title} · ${address}${cluster && ` · ${cluster}`} · coord`))

  // On a phone, the navigation is a row that scrolls.
  useLayoutEffect(() => {
    const link = /** @type {HTMLElement} */ (document.querySelector('.rail [aria-current]'))
    link.parentElement?.scrollTo({ left: link.offsetLeft - (innerWidth - link.offsetWidth) / 2 })
  }, [current])

  return html`
    <div class="app">
      <header class="bar">
        <div class="home"><b><${Name} text=${address} /></b><span class="note m" title="The beginning of the cluster’s id">${cluster}</span></div>
        <${Verdict} ...${health} concerns=${concerns} unchecked=${unchecked(attention)} />
        <${Search} />
        <${Freshness} />
        <${ThemeButton} />
        <a class="user cut" href="#access">${identities && (userName(identities) ?? 'Sign in')}</a>
      </header>
      <nav class="rail" aria-label="Screens">
        <a class="brand" href="#cluster"><img src="shared/icon.svg" width="18" height="16" alt="" />coord</a>
        <div class="items">
          ${screens.map(s => html`${s.separated && html`<hr />`}
            <a href="#${s.id}" aria-current=${s === current ? 'page' : null}>${s.title}<kbd aria-hidden="true">g ${s.key}</kbd><${Badge} of=${attention[s.id]} /></a>`)}
          <${LabLink} />
        </div>
      </nav>
      <main class="page" tabindex="-1"><${Banners} /><${current.Screen} ...${{ name, health, identities }} /></main>
    </div>
    <${Overlays} />`
}

// Nothing that one user has read stays on the screen of the next.
const Root = () => html`<${App} key=${authorization.use()} />`
render(html`<${Root} />`, document.body)
