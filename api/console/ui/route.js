// The fragment of the URL is #SCREEN or #SCREEN/NAME, so that everything on a screen has a link.
import { Store } from './store.js'

/** @type {(screen: string, name?: string) => string} */
export const href = (screen, name) => '#' + screen + (name ? '/' + encodeURIComponent(name).replaceAll('%2F', '/') : '')

function parse() {
  const [screen, ...rest] = location.hash.slice(1).split('/')
  try {
    return { screen, name: decodeURIComponent(rest.join('/')) }
  } catch {
    return { screen, name: rest.join('/') } // typed with a bare %
  }
}

export const route = new Store(parse())
addEventListener('hashchange', () => route.set(parse()))

/** @type {(screen: string, name?: string) => void} */
export function go(screen, name) {
  location.hash = href(screen, name)
  route.set(parse())
}
