// The tree. Each open branch follows one page of its children.
import { html, useLayoutEffect, useState } from '../shared/preact.js'
import { count, sentence } from '../format.js'
import { useLive, view } from '../live.js'
import { Name, useTint } from '../parts.js'
import { places, towards, waysFrom } from '../places.js'
import { go } from '../route.js'
import { join, NodePane } from './node.js'

const limit = 100
const indent = (level = 0) => ({ paddingLeft: `${level * 14 - 6}px` })

/** @param {{node: Child, path: string, level: number, selected: string}} props */
function Item({ node, path, level, selected }) {
  const above = towards(path, selected) !== ''
  const leadsOn = !Number(node.mzxid) && waysFrom(path).length > 0 // through a node that the user can't read
  const branch = level === 1 || above || leadsOn || !!node.children || !node.mzxid
  const [open, setOpen] = useState(level === 1 || above || (leadsOn && !node.mzxid))
  const element = useTint(node.mzxid && `${node.mzxid} ${node.children}`)
  useLayoutEffect(() => {
    if (above) setOpen(true)
    if (path !== selected) return
    element.current?.scrollIntoView({ block: 'nearest' })
    if (document.activeElement?.matches('main, [role=treeitem]')) element.current?.focus()
  }, [selected])

  function onClick(/** @type {{target: Element}} */ e) {
    setOpen(path === selected || e.target.matches('.twist') ? !open : true)
    go('tree', path)
  }
  function onKeyDown(/** @type {KeyboardEvent} */ e) {
    if (!branch || e.key !== (open ? 'ArrowLeft' : 'ArrowRight')) return
    e.preventDefault()
    setOpen(!open)
  }

  return html`
    <div role="treeitem" ref=${element} data-path=${path} style=${indent(level)} tabindex=${path === selected || level === 1 ? 0 : -1}
      aria-level=${level} aria-selected=${path === selected} aria-expanded=${branch ? open : null} onClick=${onClick} onKeyDown=${onKeyDown}>
      <span class="twist" /><${Name} text=${node.name} />
      ${node.ephemeral && html`<span class="tag">ephemeral</span>`}
      <span class="note right">${node.children && count(node.children)}</span>
    </div>
    ${branch && open && html`<${Branch} dir=${path} level=${level + 1} selected=${selected} />`}`
}

/** @param {{dir: string, level: number, selected: string}} props */
function Branch({ dir, level, selected }) {
  const [starts, setStarts] = useState(['']) // of this page, and of those that led to it
  /** @type {Live<{rows: Child[], next?: string}>} */
  const { data, problem } = useLive(view('children', { name: dir, from: starts[0], limit }))
  const known = places.use()
  const wanted = towards(dir, selected)
  useLayoutEffect(() => {
    const paged = data?.next || starts[0]
    if (wanted && paged && !data?.rows.some(n => n.name === wanted)) setStarts([wanted, ...starts])
  }, [wanted, !data])

  /** @type {(text: string, to?: string[]) => Content} */
  const extra = (text, to) => html`<div role="treeitem" class=${to ? 'link' : 'note'} aria-level=${level} aria-selected="false" tabindex="-1"
    style=${indent(level)} onClick=${to && (() => setStarts(to))}><span class="twist" /><span class="cut" title=${text}>${text}</span></div>`
  // A user may have rights below a node that the user can't list.
  const ways = problem?.status === 403 ? waysFrom(dir) : []
  const rows = data?.rows ?? (problem?.status === 403 ? [...new Set([...ways, wanted])].filter(Boolean).sort().map(name => ({ name })) : [])
  return html`
    ${starts.length > 1 && extra('Earlier nodes', starts.slice(1))}
    ${rows.map(node => html`<${Item} key=${node.name} node=${node} path=${join(dir, node.name)} level=${level} selected=${selected} />`)}
    ${data?.next && extra(`Next ${limit} nodes`, [data.next, ...starts])}
    ${problem?.status === 403 && level === 2 && known.total > known.rows.length && extra(`Only ${known.rows.length} of your ${count(known.total)} paths; search finds all`)}
    ${problem && !ways.length && extra(sentence(problem.detail))}`
}

/** @param {KeyboardEvent & {currentTarget: HTMLElement, target: HTMLElement}} e */
function walk(e) {
  if (e.defaultPrevented || e.altKey || e.metaKey) return
  if (e.key === 'Enter') return e.target.click()
  const items = /** @type {HTMLElement[]} */ ([...e.currentTarget.children])
  const at = items.indexOf(e.target)
  const to = {
    ArrowDown: items[at + 1], ArrowUp: items[at - 1], Home: items[0], End: items.at(-1),
    ArrowRight: e.target.ariaExpanded ? items[at + 1] : null,
    ArrowLeft: items.slice(0, at).findLast(item => Number(item.ariaLevel) < Number(e.target.ariaLevel)),
  }[e.key]
  if (!to) return
  e.preventDefault()
  to.focus()
  if (to.dataset.path) go('tree', to.dataset.path)
}

export function Tree({ name = '' }) {
  const path = '/' + name.replace(/^\/|\/$/g, '')
  return html`<div class="explorer">
    <div class="tree" role="tree" aria-label="Nodes" onKeyDown=${walk}><${Item} node=${{ name: '/' }} path="/" level=${1} selected=${path} /></div>
    <${NodePane} key=${path} path=${path} />
  </div>`
}
