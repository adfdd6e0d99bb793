// What a screen shows and does, as curl, coord and Go. People paste this, so every name is quoted.
import { useLayoutEffect } from './shared/preact.js'
import { prefix, quote } from './cli.js'
import { authorization } from './socket.js'

/** A template tag for Go code. Its values become literals. */
export const golang = (/** @type {TemplateStringsArray} */ raw, /** @type {(string | number | bigint)[]} */ ...values) =>
  String.raw({ raw }, ...values.map(v => (typeof v === 'string' ? JSON.stringify(v) : v)))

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

/** Unlike coord, curl reads neither contexts, nor COORD_TOKEN_FILE and COORD_CACERT. */
export const curlNote = () => [
  authorization.value.startsWith('Bearer') && 'Set COORD_TOKEN to your token first.',
  location.protocol === 'https:' && 'If the cluster has its own CA, add --cacert and the file of that certificate.',
].filter(Boolean).join(' ')

/** @type {Record<string, (c: Command) => string | undefined>} */
export const languages = { curl, coord: c => c.coord, Go: c => c.go }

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
