// Ignores input that the user hasn't meant for what it hits. The first half of a double click can
// put another button under the pointer, or give the same one another meaning.

// A browser needn't count taps as it counts clicks, so time and place identify a second tap.
const tapTime = 500 // ms
const tapDistance = 32 // px

let touching = false
let last = /** @type {{time: number, x: number, y: number, repeats?: Element | null}} */ ({ time: -tapTime, x: 0, y: 0 })

function ignore(/** @type {Event} */ e) {
  e.preventDefault()
  e.stopPropagation()
}

addEventListener('pointerdown', e => (touching = e.pointerType !== 'mouse'), true)

addEventListener('click', e => {
  if (!e.detail) return // from a key or a script

  const near = Math.hypot(e.clientX - last.x, e.clientY - last.y) < tapDistance
  const again = e.detail > 1 || (touching && near && e.timeStamp - last.time < tapTime)

  // Links and rows only lead elsewhere, and people click "Next" or a checkbox twice on purpose.
  const control = e.target instanceof Element ? e.target.closest('button, label, input') : null
  const repeats = control?.closest('[data-repeats]')
  const meant = !again || !control || (repeats && repeats === last.repeats)

  // A label passes the same click on to its field.
  const passedOn = e.timeStamp === last.time
  last = { time: e.timeStamp, x: e.clientX, y: e.clientY, repeats: meant ? repeats : null }
  if (!meant && !passedOn) ignore(e)
}, true)

// Enter, held down, would confirm the dialog that it has opened.
addEventListener('keydown', e => {
  const types = e.target instanceof HTMLTextAreaElement && !e.ctrlKey && !e.metaKey
  if (e.repeat && e.key === 'Enter' && !types) ignore(e)
}, true)
