import { html } from '../shared/preact.js'
import { coord } from '../cli.js'
import { useCommands } from '../commands.js'
import { count } from '../format.js'
import { pulse } from '../live.js'
import { Flag, Name } from '../parts.js'
import { ListScreen } from '../table.js'

/** @type {(title: string, name: string) => Column<Account>} */
const gauge = (title, name) => ({
  title,
  cell: ({ limits: { [name]: g } }) => html`<${Flag} kind=${g.near ? 'warn' : ''}>${g.text}<//>`,
})

/** @type {import('../table.js').List<Account>} */
const list = {
  title: 'Accounts', view: 'accounts', order: 'by name', id: a => a.name,
  columns: [
    { title: 'Account', cell: a => html`<${Name} text=${a.name} />` },
    gauge('Sessions', 'sessions'),
    gauge('Results', 'results'),
    gauge('Connections', 'connections'),
    gauge('Byte rate', 'byte-rate'),
    { title: 'Writes', cell: a => (a.rate ? `Up to ${count(a.rate)} a second` : 'No limit') },
  ],
  empty: { title: 'No account that you may see', command: coord.whoAmI() },
  note: page => page.total > 0 && `A figure without “of” has no limit. Sessions and results count in the whole cluster.
    Connections and the byte rate are those of ${pulse.value.member}; other members may have more.`,
}

export function Accounts({ name = '' }) {
  useCommands({
    title: 'As an administrator, list the accounts', url: '/v1/accounts', coord: coord.accounts(),
    go: 'accounts, _, err := coord.Ask(ctx, client, spec.ListAccounts, &spec.None{})',
  })
  return html`<${ListScreen} key=${name} filter=${name} ...${list} />`
}
