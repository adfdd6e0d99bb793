// The page's only connection. It carries HTTP requests; socket.go describes the messages.
import { hints } from './hints.js'
import { isHome, stored } from './home.js'
import { Store } from './store.js'

/** Whether a member of the page's cluster is at the other end. */
export const connected = new Store(false)
export const position = new Store('')

// The Authorization header of all requests. A cookie would also be sent to other ports of this host.
export const authorization = stored(sessionStorage, 'authorization')

const maxSilence = 20_000 // ms without an answer after which the connection is replaced
const maxRequestLine = 32 << 10

/** @type {Map<number, (answer: Answer<any>) => void>} */
const waiting = new Map()
let lastID = 0
let failures = 0
let watchdog = 0
let socket = connect()

function connect() {
  const s = new WebSocket(new URL('ws', location.href).href.replace(/^http/, 'ws'))
  s.binaryType = 'arraybuffer'
  s.onopen = identify
  s.onmessage = receive
  s.onclose = reconnect
  return s
}

/** Asks, without credentials, which cluster has answered. Nothing else is sent before that. */
async function identify() {
  const { status, data } = await transmit({ url: '/ui/views/pulse?quick', authorization: '' })
  if (!status) return // the connection has ended already

  if (!data || !isHome(data)) return reconnect()
  failures = 0
  connected.set(true)
}

function reconnect() {
  socket.onclose = socket.onmessage = null
  socket.close()
  connected.set(false)
  for (const resolve of waiting.values()) {
    resolve(failure(0, 'outcome_unknown', 'The connection ended before the answer'))
  }
  waiting.clear()
  expectAnswer()
  setTimeout(() => (socket = connect()), Math.min(250 * 2 ** failures++, 3000))
}

function expectAnswer() {
  clearTimeout(watchdog)
  if (waiting.size) watchdog = setTimeout(reconnect, maxSilence)
}

/** @type {(status: number, code: string, detail: string) => Answer<never>} */
export const failure = (status, code, detail) => ({ status, problem: withHint({ status, code, detail }) })

/** @type {(problem: Problem) => Problem} */
export const withHint = problem => ({ ...problem, hint: hints[problem.code] })

/** @param {MessageEvent<ArrayBuffer>} message */
function receive(message) {
  const text = new TextDecoder().decode(message.data)
  const end = text.indexOf('\n') + 1
  const { id, status, tag, zxid } = JSON.parse(text.slice(0, end))
  const body = end < text.length ? JSON.parse(text.slice(end)) : undefined
  if (zxid) position.set(zxid)
  waiting.get(id)?.({ status, tag, zxid, ...(status < 400 ? { data: body } : { problem: withHint(body) }) })
  waiting.delete(id)
  expectAnswer()
}

/**
 * Sends a request once. The status is 0 if the connection has failed.
 * @param {Call} call
 * @returns {Promise<Answer<any>>}
 */
export const send = async call => (connected.value ? transmit(call) : notConnected())

export const notConnected = () => failure(0, 'not_connected', 'There is no connection to this cluster. Nothing was sent.')

/** @type {typeof send} */
async function transmit({ body = '', ...call }) {
  const fields = ['id', 'method', 'url', 'authorization', 'if_match', 'if_none_match', 'unless']
  const line = JSON.stringify({ id: ++lastID, authorization: authorization.value, ...call }, fields) + '\n'
  if (line.length > maxRequestLine) return failure(414, 'too_large', 'The input is too long.')
  socket.send(typeof body === 'string' ? line + body : new Blob([line, body]))
  return new Promise(resolve => {
    waiting.set(lastID, resolve)
    if (waiting.size === 1) expectAnswer()
  })
}
