// All command lines of coord that the console offers. They are in one table, so that a test can run
// each of them. People paste them, so every name is quoted.

/** The path below which a proxy serves the member; "" for none. */
export const prefix = new URL('..', location.href).pathname.slice(0, -1)

// The default port of an endpoint isn't that of its scheme.
export const port = location.port || (location.protocol === 'https:' ? 443 : 80)
const member = `${location.protocol}//${location.hostname}:${port}${prefix}`

// Without the flag, a command would go to the current context, even from localhost:7070. Without
// the scheme, an exported COORD_CACERT would make it https.
const endpoint = ['--endpoints', member]

/**
 * Quotes a word so that bash, zsh and fish read the same. In fish, a backslash escapes even within
 * single quotes, and $'\r' doesn't exist. A terminal would turn a pasted carriage return into a
 * line feed.
 */
export function quote(word = '') {
  if (/^[\w./:@=-]+$/.test(word) && word[0] !== '=') return word
  const escaped = word.replace(/['\\]/g, c => `'\\${c}'`)
  return `'${escaped.split('\r').join(`'"$(printf '\\r')"'`)}'`
}

/**
 * Returns a command line for this member. It has "--" only if an argument looks like a flag or @FILE.
 * @type {(command: string, args?: string[], flags?: string[]) => string}
 */
function line(command, args = [], flags = []) {
  const dashed = args.some(arg => /^-.|^@|=@/.test(arg))
  const words = dashed ? [...flags, ...endpoint, '--', ...args] : [...flags, ...args, ...endpoint]
  return ['coord', command, ...words.map(quote)].join(' ')
}

/**
 * Returns a flag, or nothing if its value is empty.
 * @type {(name: string, value: string | number | boolean) => string[]}
 */
const flag = (name, value) => (!value ? [] : value === true ? [name] : [name, String(value)])

/** base is the version that a configuration must have, or -1 for any. */
const commitFlags = (comment = '', base = -1) =>
  [...flag('-m', comment), ...flag('--if-version', base >= 0 && String(base))]

export const coord = {
  status: () => line('status'),
  statusOfAll: (/** @type {string[]} */ others) =>
    `coord status --endpoints ${quote([member, ...others].join(','))}`,
  statusAsJSON: () => line('status -o json'),
  whoAmI: () => line('whoami'),
  accounts: () => line('accounts ls'),
  limitAccount: (name = '', limit = '', to = 0) => line('accounts set', [name], flag('--' + limit, to)),
  testRule: (who = '', path = '') => line('rules test', [who, path]),

  /**
   * A step of a repair that the member advises. A command that works on files, such as restore, has
   * no --endpoints, and a step names it only with --help.
   */
  repair(/** @type {string[]} */ words) {
    if (words[0] !== 'coord') return words.join(' ')
    const complete = words.includes('--help') || words.includes('--endpoints')
    return [...words, ...(complete ? [] : endpoint)].map(quote).join(' ')
  },

  get: (path = '') => line('get', [path]),
  children: (path = '') => line('ls', [path]),
  create: (path = '', data = '') => line('create -p', [path, data]),
  set: (path = '', data = '') => line('set -p', [path, data]),
  setFromFile: (path = '', version = 0) =>
    line('set', [path, '-'], ['--if-version', String(version)]) + ' < FILE',
  delete: (path = '', version = 0, recursive = false) =>
    line('rm', [path], ['--if-version', String(version), ...flag('-R', recursive)]),
  watch: (path = '', since = '') => line('watch -R', [path], ['--since', since]),
  history: (path = '') => line('history', [path]),
  undo: (path = '', to = '', deleted = '') =>
    line('undo', [path], deleted ? ['--deleted', deleted] : ['--to', to]),
  export: (path = '') => line('export', [path]),
  import: (path = '', file = '', prune = false, dryRun = false) =>
    line('import', [path, file], [...flag('--prune', prune), ...flag('--dry-run', dryRun)]),

  locks: () => line('locks ls'),
  exampleLock: () => line('lock nightly') + ' -- sleep 60',
  showLock: (name = '') => line('locks show', [name]),
  breakLock: (name = '', token = '') => line('locks break', [name], ['--token', token]),

  elections: () => line('elections ls'),
  exampleElection: () => line('elect scheduler') + ' -- sleep 60',
  showElection: (name = '') => line('elections show', [name]),
  transfer: (name = '', to = '') => line('elections transfer', [name], ['--to', to]),

  sessions: () => line('sessions ls'),
  exampleSession: () => line('sessions open --ttl 1m'),
  showSession: (id = '') => line('sessions show', [id]),
  endSession: (id = '') => line('sessions close --kill', [id]),

  services: () => line('services ls'),
  exampleService: () => line('services register web --port 8080'),
  showService: (name = '') => line('services show', [name]),

  queues: () => line('queues ls'),
  showQueue: (name = '') => line('queues show', [name]),
  pushItem: (name = '', data = '') => line('queues push', [name, data]),
  cancelItem: (name = '', id = '') => line('queues cancel', [name, id]),
  failItem: (name = '', id = '', token = '') => line('queues fail', [name, id], ['--token', token]),
  failedItems: (name = '') => line('queues failed', [name]),
  quotas: () => line('quotas ls'),
  queueLimits: (name = '') => line('queues limits', [name]),
  retryAll: (name = '') => line('queues retry', [name], ['--all']),
  retryItem: (name = '', id = '') => line('queues retry', [name, id]),
  dropItem: (name = '', id = '') => line('queues drop', [name, id]),

  jobs: () => line('once ls'),
  exampleJob: () => line('once backup --every 1h') + ' -- sleep 60',
  stopRun: (name = '', token = '') => line('rm', [`/once/${name}/run`], ['--if-match', `${token}.0`]),
  lastRun: (name = '') => line('get', [`/once/${name}/last`]),
  deleteLastRun: (name = '') => line('rm', [`/once/${name}/last`]),

  applications: () => line('config ls'),
  values: (app = '') => line('config get', [app]),
  setValues: (app = '', assignments = [''], comment = '', base = -1) =>
    line('config set', [app, ...assignments], commitFlags(comment, base)),
  deleteValues: (app = '', keys = [''], comment = '', base = -1) =>
    line('config rm', [app, ...keys], commitFlags(comment, base)),
  versions: (app = '') => line('config history', [app]),
  changesSince: (app = '', version = 0) => line('config diff', [app, String(version)]),
  rollBack: (app = '', version = 0, comment = '', base = -1) =>
    line('config rollback', [app, String(version)], commitFlags(comment, base)),
}
