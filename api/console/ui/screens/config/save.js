// The bar that reviews, saves or discards a draft.
/** @import { Draft } from './draft.js' */
import { html, useLayoutEffect, useState } from '../../shared/preact.js'
import { useCommands } from '../../commands.js'
import { ask } from '../../dialogs.js'
import { Differences } from '../../difference.js'
import { plural } from '../../format.js'
import { oldSince, refresh } from '../../live.js'
import { Action, Flag } from '../../parts.js'
import { commit, committing } from './commit.js'
import { discard, draftOf, dropEdits, pending, update, useDraft } from './draft.js'

/** @type {Record<string, string>} */
const hints = {
  bad_version: 'Your changes are kept. Cancel to compare them with the current values.',
  outcome_unknown: 'Your changes are kept. If they were saved, they no longer show as unsaved.',
  too_large: 'Your changes are kept. Cancel to correct them.',
}
hints.bad_path = hints.too_large
hints.node_exists = hints.bad_version

/** Unlike a field of the dialog, it keeps its text while the user resolves a conflict. */
const Comment = ({ app = '' }) => html`<label class="choose pager">Comment
  <input class="input" name="comment" autofocus value=${useDraft(app).comment}
    onInput=${(/** @type {Typing} */ e) => update(app, { comment: e.currentTarget.value })} />
</label>`

/** @type {(config: Config, draft: Draft, changes: Difference[]) => void} */
function review(config, { edits }, changes) {
  const { app, version, etag } = config
  update(app, { open: '' })
  ask({
    title: `Save ${plural(changes.length, 'change')} to ${app}?`,
    kind: 'review',
    text: html`
      Programs that follow this configuration get these changes at once, as one version.
      ${etag && !version && html`<p class="warn">
        The first version replaces the data of the node /config/${app}, and adds a history below it.
        ${' '}Don’t save if these nodes belong to another system, such as Kafka.
      </p>`}
      <${Differences} of=${changes} />
      <${Comment} app=${app} />`,
    button: 'Save',
    command: () => committing(app, changes, draftOf(app).comment, config),
    async run() {
      const answer = await commit(app, changes, draftOf(app).comment)
      if (answer.problem) answer.problem.hint = hints[answer.problem.code] ?? answer.problem.hint
      refresh()
      return answer
    },
    done: saved => `Saved as version ${saved.version} of ${app}`,
    onDone() {
      // The user may have closed the dialog, and typed more, before the answer came.
      dropEdits(app, (key, edit) => edit === edits.get(key))
      update(app, { comment: '' })
    },
  })
}

function showRow(key = '') {
  const row = document.querySelector(`[data-key="${CSS.escape(key)}"]`)
  row?.querySelector('button')?.focus()
  row?.scrollIntoView({ block: 'center' })
}

/** It asks once more, because nothing brings a draft back. */
function Discard({ app = '' }) {
  const [asking, setAsking] = useState(false)
  const onClick = () => (asking ? discard(app) : setAsking(true))
  return html`
    <button type="button" class="btn ${asking ? 'danger' : 'quiet'}" aria-live="polite"
      onClick=${onClick} onBlur=${() => setAsking(false)}>${asking ? 'Discard all?' : 'Discard…'}</button>`
}

/** @param {{config: Config, draft: Draft}} props */
export function SaveBar({ config, draft }) {
  const { app } = config
  const { changes, blocked } = pending(draft, config)
  const total = changes.length + blocked.length
  useCommands(changes.length
    ? committing(app, changes, draft.comment, config)
    : committing(app, [{ key: 'KEY', to: 'VALUE' }]))

  function submit(/** @type {Event} */ e) {
    e.preventDefault()
    if (blocked.length) showRow(blocked[0])
    else if (total && !oldSince.value) review(config, draft, changes)
  }

  useLayoutEffect(() => {
    function onKey(/** @type {KeyboardEvent} */ e) {
      const reviews = e.key === 'Enter' && (e.ctrlKey || e.metaKey)
      if (reviews && !document.querySelector('dialog[open], a:focus')) submit(e)
    }
    addEventListener('keydown', onKey)
    return () => removeEventListener('keydown', onKey)
  })

  return total > 0 && html`<form class="tools save" aria-label="Unsaved changes" onSubmit=${submit}>
    <b role="status">${plural(total, 'unsaved change')}</b>
    <span class="note cut">${[...blocked, ...changes.map(c => c.key)].join(', ')}</span>
    <${Discard} app=${app} />
    ${blocked.length
      ? html`<button class="btn"><${Flag} kind="warn">Resolve ${plural(blocked.length, 'value')}<//></button>`
      : html`<${Action} kind="main" aria-keyshortcuts="Control+Enter">Review and save…<//>`}
  </form>`
}
