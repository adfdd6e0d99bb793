// Notices above every screen: the page can't be relied on, or has lost the user's work.
import { html, useRef } from './shared/preact.js'
import { coord, port, prefix } from './cli.js'
import { show } from './dialogs.js'
import { plural, sentence } from './format.js'
import { home, stranger } from './home.js'
import { oldSince, pulse, useLive } from './live.js'
import { Copyable, Sign } from './parts.js'
import { connected } from './socket.js'
import { discarded, forgetDiscarded, unsaved } from './unsaved.js'

/** @param {{title: string, text: Content, children?: Content}} props */
const Banner = ({ title, text, children }) => html`
  <div class="old" role="alert"><${Sign} kind="warn" /><p><b>${title} </b>${text}</p>${children}</div>`

/** @param {{list: typeof unsaved}} props */
function CopyChanges({ list }) {
  const open = () => show('Unsaved changes', html`<div class="drafts">
    ${list().map(({ name, text }) => html`<h3 class="m"><bdi>${name}</bdi></h3><${Copyable} text=${text} />`)}
  </div>`)
  return list().length > 0 && html`<button class="btn" onClick=${open}>Copy unsaved changes…</button>`
}

const hostOf = (/** @type {Member | undefined} */ m) => m?.peer_addr.replace(/:\d+$/, '')

/**
 * Members don't know each other's client addresses, so this assumes that all hosts use the port of
 * this page, and no proxy. It leaves out the members on the host of the page's own.
 * @param {Member[]} members
 */
const othersOf = members => members
  .filter(m => !prefix && hostOf(m) && hostOf(m) !== hostOf(members.find(x => x.self)))
  .map(m => ({ name: m.name, url: `${location.protocol}//${hostOf(m)}:${port}` }))

/**
 * A member that doesn't answer can't say how its cluster is, so the advice leads to the others.
 * @param {Member[]} members
 */
function howToCheck(members) {
  const urls = [...new Set(othersOf(members).map(m => m.url))]
  if (urls.length) return html`Ask all members with <code>${coord.statusOfAll(urls)}</code>`
  if (members.length === 1 || prefix) return html`Check it with <code>${coord.status()}</code>`

  const names = members.filter(m => !m.self).map(m => m.name).sort().join(' or ') || 'another member'
  return html`Put the client address of ${names}, which this page doesn’t know, into <code>${coord.statusOfAll(['ADDRESS'])}</code>`
}

function Connection() {
  const known = useRef(/** @type {Member[]} */ ([])) // they are needed when the member no longer answers
  const members = (known.current = useLive('/ui/views/cluster', 30_000).data?.members ?? known.current)
  const [since, open, { member, current }] = [oldSince.use(), connected.use(), pulse.use()]

  if (stranger.use()) {
    const text = `This page reads and changes nothing until ${home.value || 'its own cluster'} is back. To work with the one that answers, reload the page.`
    return html`<${Banner} title=${stranger.value} text=${text}><${CopyChanges} list=${unsaved} /><//>`
  }

  const text = open && !current ? `${member} can’t reach a majority of the members.`
    : html`${member} doesn’t answer; reconnecting. ${howToCheck(members)}`
  return since > 0 && html`<${Banner} title="The data on this page may be old, so changes are disabled." text=${text}>
    ${othersOf(members).map(m => html`<a href=${`${m.url}/ui/${location.hash}`}>Try ${m.name}</a>`)}
  <//>`
}

function LostDrafts() {
  const { changes, reason } = discarded.use()
  const title = `You were signed out, which has discarded ${plural(changes.length, 'unsaved change')}.`
  return changes.length > 0 && html`<${Banner} title=${title} text="${sentence(reason)}. Copy what you need before you sign in again.">
    <${CopyChanges} list=${() => changes} /><button class="btn" onClick=${forgetDiscarded}>Dismiss</button>
  <//>`
}

export const Banners = () => html`<${Connection} /><${LostDrafts} />`
