// The data of a node as text, JSON, YAML and hex.

/** @type {(node: NodeValue) => Bytes} */
export const bytesOf = node => node.data_base64 ? Uint8Array.from(atob(node.data_base64), c => c.charCodeAt(0)) : new TextEncoder().encode(node.data ?? '')

/** Returns the text of a configuration's value, or null if the bytes aren't UTF-8. */
export function asText(/** @type {string | Bytes | null} */ body) {
  try {
    return body === null || typeof body === 'string' ? body : new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(body)
  } catch {
    return null
  }
}

/** Returns the tokens of JSON, or null for other text. Parsed values would have rounded numbers and reordered keys. */
export function tokensOf(text = '') {
  try {
    JSON.parse(text.trim())
  } catch {
    return null
  }
  return text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g)
}

// The limit keeps deeply nested data from growing quadratically.
const indent = (depth = 0) => '\n' + '  '.repeat(Math.min(depth, 40))

/** @param {string[]} tokens */
export function asJSON(tokens) {
  let [out, depth] = ['', 0]
  for (const token of tokens) {
    if (token === '{' || token === '[') out += token + indent(++depth)
    else if (token === '}' || token === ']') out += indent(--depth) + token
    else out += token === ',' ? token + indent(depth) : token === ':' ? ': ' : token
  }
  return out
}

/** @param {string[]} tokens */
export function asYAML(tokens) {
  /** @type {string[]} */
  const open = []
  let [out, before] = ['', '']
  for (const token of tokens) {
    if (token === '{' || token === '[' || token === ',') {
      if (token !== ',') open.push(token)
      if (token === ',' || before === ':') out += indent(open.length - 1)
      if (open.at(-1) === '[') out += '- '
    } else if (token === '}' || token === ']') {
      open.pop()
    } else {
      const plain = /^"(?!(true|false|null|yes|no|on|off|y|n)")[a-z_/][\w./-]*"$/i.test(token)
      out += (before === ':' ? ' ' : '') + (plain ? token.slice(1, -1) : token)
    }
    before = token
  }
  return out
}

const digits = Array.from({ length: 256 }, (_, b) => b.toString(16).padStart(2, '0'))

/** Returns lines of 16 bytes; with annotate, also their offset and their characters. */
export function asHex(/** @type {Bytes} */ bytes, annotate = false) {
  const lines = []
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)]
    const hex = row.map(b => digits[b]).join(' ')
    const text = String.fromCharCode(...row).replace(/[^ -~]/g, '.')
    lines.push(annotate ? `${at.toString(16).padStart(6, '0')}  ${hex.padEnd(47)}  ${text}` : hex)
  }
  return lines.join('\n')
}

/**
 * Returns the data for a text area, and the way back. A text area turns every line ending into LF, so text with mixed endings
 * is edited as hex. JSON on one line is edited with indentation. encode returns null for invalid input.
 * @param {NodeValue} node
 * @returns {{text: string, hex?: boolean, indented?: boolean, encode: (text: string) => string | Bytes | null}}
 */
export function editable(node) {
  const text = node.data ?? ''
  const line = text.trim()
  const tokens = line.length <= maxIndented && /^[{[][^\r\n]*$/.test(line) && tokensOf(line)
  if (tokens && tokens.length > 1) return { text: asJSON(tokens), indented: true, encode: onOneLine(text, tokens) }
  if (!node.data_base64 && !text.includes('\r')) return { text, encode: edited => edited }
  if (!node.data_base64 && !/\r(?!\n)|(?<!\r)\n/.test(text)) {
    return { text: text.replaceAll('\r', ''), encode: edited => edited.replaceAll('\n', '\r\n') }
  }
  return { text: asHex(bytesOf(node)), hex: true, encode: fromHex }
}

const maxIndented = 100_000 // characters; a text area with more lines is slow

/**
 * Returns a function that writes JSON in the style of the original. Invalid JSON stays as it was typed.
 * @type {(original: string, tokens: string[]) => (edited: string) => string}
 */
function onOneLine(original, tokens) {
  const line = original.trim()
  const gap = line === tokens.join('') ? '' : ' '
  return edited => {
    const now = tokensOf(edited)
    if (!now) return edited
    if (now.join('') === tokens.join('')) return original
    return original.replace(line, () => now.map(token => (token === ',' || token === ':' ? token + gap : token)).join(''))
  }
}

function fromHex(text = '') {
  const hex = text.replace(/\s/g, '')
  return hex.length % 2 || /[^\da-f]/i.test(hex) ? null : Uint8Array.from(hex.match(/../g) ?? [], pair => parseInt(pair, 16))
}
