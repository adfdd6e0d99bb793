// Uses node-zookeeper-client, and prints the results for runChecks of clients_test.go. The arguments are the connect string and a path.
const assert = require('node:assert/strict')
const { once } = require('node:events')
const { promisify } = require('node:util')
const { ACL, CreateMode, Event, Exception, Id, Permission, createClient } = require('node-zookeeper-client')

const [servers, base] = process.argv.slice(2)

async function connect() {
  const client = createClient(servers, { sessionTimeout: 40_000 })
  client.connect()
  await once(client, 'connected')
  return client
}

const call = (object, method, ...args) => promisify(object[method]).apply(object, args)
const fails = (promise, code) => assert.rejects(promise, e => e.code === code)

/** Reads with a watch. The result has a promise of the event's type. */
async function watch(client, method, path) {
  let notify
  const event = new Promise(resolve => (notify = resolve))
  await call(client, method, path, e => notify(e.type))
  return { event }
}

const checks = {
  async nodes(c, dir) {
    assert.equal(await call(c, 'create', `${dir}/ü-`, Buffer.from('a'), CreateMode.PERSISTENT_SEQUENTIAL), `${dir}/ü-0000000000`)
    assert.deepEqual(await call(c, 'getChildren', dir), ['ü-0000000000'])
    assert.equal((await call(c, 'setData', dir, Buffer.from('b'), 0)).version, 1)
    assert.equal(String(await call(c, 'getData', dir)), 'b')
    await fails(call(c, 'setData', dir, Buffer.from('c'), 0), Exception.BAD_VERSION)
    await fails(call(c, 'remove', dir), Exception.NOT_EMPTY)
    await call(c, 'removeRecursive', dir, -1)
    assert.equal(await call(c, 'exists', dir), null)
  },
  async transaction(c, dir) {
    await fails(call(c.transaction().create(`${dir}/a`).check(dir, 7), 'commit'), Exception.BAD_VERSION)
    const results = await call(c.transaction().create(`${dir}/a`).setData(dir, Buffer.from('b'), 0), 'commit')
    assert.deepEqual([results[0].path, results[1].stat.version], [`${dir}/a`, 1])
  },
  async pipeline(c, dir) {
    const stats = await Promise.all(Array.from({ length: 500 }, (_, version) => call(c, 'setData', dir, Buffer.from('c'), version)))
    assert.equal(stats.at(-1).version, 500)
  },
  async ephemeral(c, dir) {
    const owner = await connect()
    await call(owner, 'create', `${dir}/e`, CreateMode.EPHEMERAL)
    const { event } = await watch(c, 'exists', `${dir}/e`)
    owner.close()
    assert.equal(await event, Event.NODE_DELETED)
  },
  async digest(c, dir) {
    const ann = await connect()
    ann.addAuthInfo('digest', Buffer.from('ann:secret'))
    await call(ann, 'setACL', dir, [new ACL(Permission.ALL, new Id('auth', ''))], -1)
    assert.match((await call(ann, 'getACL', dir))[0].id.id, /^ann:/)
    await fails(call(c, 'getData', dir), Exception.NO_AUTH)
  },
  async 'watches after a lost connection'(c, dir) {
    const watcher = await connect()
    const data = await watch(watcher, 'getData', dir)
    const children = await watch(watcher, 'getChildren', dir)
    watcher.connectionManager.socket.destroy()
    await call(c, 'setData', dir, Buffer.from('c'))
    assert.equal(await data.event, Event.NODE_DATA_CHANGED)
    await call(c, 'create', `${dir}/a`)
    assert.equal(await children.event, Event.NODE_CHILDREN_CHANGED)
  },
}

async function main() {
  const client = await connect()
  for (const [name, check] of Object.entries(checks)) {
    await call(client, 'mkdirp', `${base}/${name}`)
    await check(client, `${base}/${name}`).then(() => console.log('ok', name), e => console.log(`FAIL ${name}:`, e))
  }
  process.stdout.write('done\n', () => process.exit())
}

main()
