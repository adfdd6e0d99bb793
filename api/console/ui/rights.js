// Which actions a screen offers. The member decides each request anyway, so a screen leaves out an
// action only if a refusal is certain.
import { html } from './shared/preact.js'
import { isRefusal, useLive, view } from './live.js'
import { places, towards } from './places.js'
import { href } from './route.js'

/** @typedef {(perm: string) => boolean} Check */

/**
 * Returns what the user may do at a path: nothing until the member has answered.
 * @returns {{known: boolean, administer: boolean, may: Check, aclLets: Check, rulesLet: Check, mayBelow: Check}}
 */
export function useRights(path = '') {
  /** @type {Live<Rights>} */
  const { data, problem } = useLive(view('rights', { name: path }), 5000)
  const { rows, total } = places.use()
  const inDoubt = !!problem && !isRefusal(problem)
  const granted = (perm = '') => (data ? data.perms.includes(perm) : inDoubt)

  // At the path or anywhere below it, where a nearer rule may allow more.
  const rulesLet = (perm = '') => granted(perm) || total > rows.length || rows.some(p => towards(path, p.path) && p.perms.includes(perm))

  // A node's ACL decides who may create and delete its children, but not theirs.
  const aclLets = (perm = '') => !data?.children_denied[perm]
  return {
    known: !!(data || problem),
    administer: data ? data.administrator || !data.rules : inDoubt,
    may: perm => granted(perm) && !data?.denied_by_acl.includes(perm),
    aclLets,
    rulesLet,
    mayBelow: perm => rulesLet(perm) && aclLets(perm),
  }
}

/** Stands in for actions that the user may not use. */
export const ReadOnly = ({ path = '' }) => html`<a href=${href('access', path)}>You may only read</a>`

/**
 * Returns whether the user may end a grant of a lock or an election, and otherwise a note that says
 * so. That also writes the holder's record, or creates one if there is none, as for a ZooKeeper
 * client. An election without a leader needs no record.
 * @type {(dir: string, name: string, held?: boolean) => [boolean, Content]}
 */
export function useMayForce(dir, name, held = true) {
  const path = name.startsWith('/') ? name : `${dir}/${name}`
  const { known, mayBelow, rulesLet } = useRights(path)
  const may = mayBelow('d') && (!held || rulesLet('w') || rulesLet('c'))
  return [may, known && !may && html`<${ReadOnly} path=${path} />`]
}
