// The cluster that the page belongs to: the first one that has answered. One host may serve several
// clusters below different paths, and a port-forward or proxy may later lead to another one.
import { prefix } from './cli.js'
import { Store } from './store.js'

export const address = location.host + prefix

/** The cluster's short id; "" until a member has named it. */
export const home = new Store('')

/** Says who answers at the address instead of that cluster; "" if nobody does. */
export const stranger = new Store('')

/**
 * Reports whether a member belongs to the page's cluster. A new member has none yet, so it may
 * belong to any.
 * @param {Pulse} pulse
 */
export function isHome({ cluster, member }) {
  if (!home.value && cluster) home.set(cluster)

  stranger.set(cluster === home.value ? ''
    : cluster ? `Another cluster answers at this address: ${cluster}.`
    : `${member} answers at this address, but hasn’t joined a cluster.`)
  return !stranger.value
}

/**
 * Returns a text that outlasts a reload, for this path and cluster only. It is "" until the cluster
 * is known. A path has one entry, so that short-lived clusters don't fill the storage.
 * @type {(storage: Storage, name: string) => Store<string>}
 */
export function stored(storage, name) {
  const key = `${name} of ${prefix}/`
  const text = new Store('')

  home.listeners.add(cluster => {
    const [owner, value] = JSON.parse(storage.getItem(key) ?? '[]')
    if (owner === cluster) text.set(value)
  })
  text.listeners.add(value => storage.setItem(key, JSON.stringify([home.value, value])))
  return text
}
