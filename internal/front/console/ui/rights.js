// Which actions a screen offers. The member decides each request anyway, so in doubt it offers one.
import { html } from './shared/preact.js'
import { isRefusal, useLive, view } from './live.js'
import { href } from './route.js'

/**
 * Returns what the user may do at a path: nothing until the member has answered.
 * @returns {{known: boolean, administer: boolean, may: (perms: string) => boolean, aclLets: (perm: string) => boolean, mayBelow: (perms: string) => boolean}}
 */
export function useRights(path = '') {
  /** @type {Live<Rights>} */
  const { data, problem } = useLive(view('rights', { name: path }), 5000)
  const inDoubt = !!problem && !isRefusal(problem)
  const may = (perms = '') => data ? [...perms].every(p => data.perms.includes(p) && !data.denied_by_acl.includes(p)) : inDoubt

  // A node's ACL decides who may create and delete its children.
  const aclLets = (perm = '') => !data?.children_denied[perm]
  return {
    known: !!(data || problem),
    administer: data ? data.administrator || !data.rules : inDoubt,
    may,
    aclLets,
    mayBelow: perms => may(perms) && [...perms].every(aclLets),
  }
}

/** Stands in for actions that the user may not use. */
export const ReadOnly = ({ path = '' }) => html`<a href=${href('access', path)}>You may only read</a>`

/**
 * Returns whether the user may change the nodes of a recipe, and otherwise a note that says so.
 * @type {(dir: string, name: string, perms: string) => [boolean, Content]}
 */
export function useMayChange(dir, name, perms) {
  const path = name.startsWith('/') ? name : `${dir}/${name}`
  const { known, mayBelow } = useRights(path)
  return [mayBelow(perms), known && !mayBelow(perms) && html`<${ReadOnly} path=${path} />`]
}
