import { useLayoutEffect, useState } from './shared/preact.js'

/**
 * A value that several components show.
 * @template T
 */
export class Store {
  /** @type {Set<(value: T) => void>} */
  listeners = new Set()

  constructor(/** @type {T} */ value) { this.value = value }

  set(/** @type {T} */ value) {
    if (value === this.value) return
    this.value = value
    for (const listener of [...this.listeners]) listener(value)
  }

  /** A hook that returns the value, and renders its component after each change. */
  use() {
    const [, update] = useState(this.value)
    useLayoutEffect(() => {
      this.listeners.add(update)
      update(this.value)
      return () => void this.listeners.delete(update)
    }, [this])
    return this.value
  }
}
