// Preact, its hooks, and the template tag html. A template inserts its values as text, never as markup.
import { h } from './lib/preact.js'
import htm from './lib/htm.js'

export * from './lib/preact.js'
export * from './lib/hooks.js'
export const html = htm.bind(h)
