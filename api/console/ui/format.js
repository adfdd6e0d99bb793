// Numbers, sizes and times as people read them.

const numbers = new Intl.NumberFormat('en')
const times = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'medium' })
const timesOfDay = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' })

export const count = (n = 0) => numbers.format(Math.round(n))
export const plural = (n = 0, noun = '') => `${count(n)} ${noun}${n === 1 ? '' : 's'}`
export const date = (/** @type {string | number} */ time) => times.format(new Date(time))
export const timeOfDay = (/** @type {string} */ time) => timesOfDay.format(new Date(time))
/** Names of members and commands keep their case. */
export const sentence = (text = '') => text.replace(/^(?!coord )[a-z](?=[a-z]* )/, c => c.toUpperCase())

export function size(bytes = 0) {
  if (bytes < 1024) return plural(bytes, 'byte')
  const power = Math.floor(Math.log2(bytes) / 10)
  const n = bytes / 1024 ** power
  return `${n.toFixed(n < 10 ? 1 : 0)} ${'KMGTPE'[power - 1]}iB`
}

export function duration(ms = 0) {
  const s = Math.max(0, Math.floor(ms / 1000))
  const [min, h] = [Math.floor(s / 60), Math.floor(s / 3600)]
  if (s < 60) return `${s} s`
  if (min < 60) return `${min} min` + (min < 10 && s % 60 ? ` ${s % 60} s` : '')
  return h < 48 ? `${h} h` + (min % 60 ? ` ${min % 60} min` : '') : `${Math.floor(h / 24)} d`
}

export const exactDuration = (ms = 0) => (ms < 1000 ? `${Math.max(0, ms)} ms` : duration(ms))

/** Reads a duration of the API, such as "1m30s". */
export function milliseconds(text = '') {
  /** @type {Record<string, number>} */
  const units = { h: 3600_000, m: 60_000, s: 1000, ms: 1, µs: 1e-3, ns: 1e-6 }
  return [...text.matchAll(/([\d.]+)(\D+)/g)].reduce((sum, [, n, unit]) => sum + Number(n) * units[unit], 0)
}
