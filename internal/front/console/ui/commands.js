// What a screen shows and does, as curl, coord and Go. People paste this, so every name is quoted.
import { useLayoutEffect } from './shared/preact.js'
import { authorization } from './socket.js'

/** The path below which a proxy serves the member; "" for none. */
export const prefix = new URL('..', location.href).pathname.slice(0, -1)
// The default port of an endpoint isn't that of its scheme.
const member = `${location.protocol}//${location.hostname}:${location.port || (location.protocol === 'https:' ? 443 : 80)}${prefix}`

const quote = (word = '') => /^[\w./:@=-]+$/.test(word) && word[0] !== '=' ? word : `'${word.replaceAll("'", `'\\''`)}'`

/** A template tag for Go code. Its values become literals. */
export const golang = (/** @type {TemplateStringsArray} */ raw, /** @type {(string | number | bigint)[]} */ ...values) =>
  String.raw({ raw }, ...values.map(v => (typeof v === 'string' ? JSON.stringify(v) : v)))

/** Returns a command line for this member. "--" stays only if an argument after it looks like a flag. */
export function coord(/** @type {string[]} */ ...args) {
  const at = args.includes('--') ? args.indexOf('--') : args.length
  const rest = args.slice(at + 1)
  const endpoint = /^http:\/\/(localhost|127\.0\.0\.1):7070$/.test(member) ? [] : ['--endpoints', prefix ? member : member.replace('http://', '')]
  const tail = rest.some(arg => /^-./.test(arg)) ? [...endpoint, '--', ...rest] : [...rest, ...endpoint]
  return ['coord', ...args.slice(0, at), ...tail].map(quote).join(' ')
}

/** @param {Command} c */
function curl(c) {
  return [
    c.method ? `curl -X ${c.method}` : 'curl',
    quote(location.origin + prefix + c.url),
    authorization.value && (authorization.value.startsWith('Basic') ? '-u USER' : '-H "Authorization: Bearer $COORD_TOKEN"'),
    c.stream && `-N -H 'Accept: text/event-stream'`,
    c.if_match && '-H ' + quote('If-Match: ' + c.if_match),
    c.if_none_match && `-H 'If-None-Match: *'`,
    c.stdin ? '--data-binary @FILE' : c.body && '--data-raw ' + quote(String(c.body)),
  ].filter(Boolean).join(' ')
}

/** @type {Record<string, (c: Command) => string | undefined>} */
export const languages = { curl, coord: c => coord(...c.coord) + (c.stdin ? ' < FILE' : ''), Go: c => c.go }

/** @type {Set<(Command | false | undefined)[]>} */
const offers = new Set()

/** Offers commands for as long as the component is shown. */
export function useCommands(/** @type {(Command | false | undefined)[]} */ ...commands) {
  useLayoutEffect(() => {
    offers.add(commands)
    return () => void offers.delete(commands)
  })
}

/** Returns the commands of the screen, reads first. */
export const offered = () => [...offers].flat().filter(c => !!c).sort((a, b) => +!!a.method - +!!b.method || a.url.length - b.url.length)
