// Notices above every screen: the page can't be relied on, or has lost the user's work.
import { html } from './shared/preact.js'
import { coord } from './cli.js'
import { show } from './dialogs.js'
import { plural, sentence } from './format.js'
import { home, stranger } from './home.js'
import { oldSince, pulse } from './live.js'
import { Copyable, Sign } from './parts.js'
import { connected } from './socket.js'
import { discarded, forgetDiscarded, unsaved } from './unsaved.js'
import { otherConsoles } from './screens/cluster.js'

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

function Connection() {
  const [since, open, { member, current }] = [oldSince.use(), connected.use(), pulse.use()]

  if (stranger.use()) {
    const text = `This page reads and changes nothing until ${home.value || 'its own cluster'} is back. To work with the one that answers, reload the page.`
    return html`<${Banner} title=${stranger.value} text=${text}><${CopyChanges} list=${unsaved} /><//>`
  }

  const text = open && !current ? `${member} can’t reach a majority of the members.`
    : html`${member} doesn’t answer; reconnecting. Check it with <code>${coord.status()}</code>`
  return since > 0 && html`<${Banner} title="The data on this page may be old, so changes are disabled." text=${text}>
    ${otherConsoles.value.map(m => html`<a href=${m.url + location.hash}>Try ${m.name}</a>`)}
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
