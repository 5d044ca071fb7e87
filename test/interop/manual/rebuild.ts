// The scene of docs/building/rebuild.md: its programs against PostgreSQL, killed after each of their statements. The
// database also serves for the SQL of the page on ordered queues.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { guidePackages } from '../frame/cache.ts'
import { type Scene, startBroker } from './stage.ts'
import type { Terminal } from './terminal.ts'

/** PostgreSQL does not run as root, which is the only user of the page's namespace. */
const AS_USER = 'unshare --map-user=1000 --map-group=1000'
const SQL = 'psql -X -h localhost -p 5432 -U postgres -d postgres -Atc'
const TOTAL = `${SQL} 'SELECT sum(cents) FROM totals'`
const SHORT_SESSIONS = ['', 'min.']
  .map(min => `--set group.consumer.${min}session.timeout.ms=3000 --set group.consumer.${min}heartbeat.interval.ms=300`)
  .join(' ')
const STATEMENTS = ['BEGIN', 'INSERT INTO totals_offsets', 'INSERT INTO totals ', 'UPDATE totals_offsets', 'COMMIT']

const KILL = `import pg from 'pg'
for (const { prototype } of [pg.Client, pg.Pool]) {
  const { query } = prototype
  prototype.query = function (text, ...rest) {
    const result = query.call(this, text, ...rest)
    return text.trim().startsWith(process.env.AFTER) ? result?.then(() => process.kill(process.pid, 'SIGKILL')) : result
  }
}`

/** Aborts one deposit, and keeps the next one open until Ctrl-C. */
const TRANSACTIONS = `import { kafka } from './totals.mjs'
const producer = kafka.producer({ transactionalId: 'payer', transactionTimeout: 600000 })
await producer.connect()
async function pay(value) {
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'deposits', messages: [{ partition: 0, key: 'eve', value }] })
  return transaction
}
await (await pay('7000000')).abort()
const open = await pay('100000')
process.once('SIGINT', () => open.commit().then(() => process.exit()))
setInterval(() => {}, 1000)
console.log('is open')`

/** Runs the statement of docs/reference/ordered-queues.md across added partitions and a redrive. */
const GUARD = `import { execSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { queue } from 'moldau/queue'
import pg from 'pg'
const database = new pg.Pool({ host: 'localhost', user: 'postgres' })
await database.query("CREATE TABLE orders AS SELECT id, '' AS status, 0 AS version FROM generate_series(0, 7) id")
async function add(status, version) {
  const writer = queue('statuses', { group: 'shop' })
  await writer.addAll([...'01234567'].map(key => ({ key, value: JSON.stringify([status, version]) })))
  await writer.close()
}
async function work({ fails }) {
  let left = 8
  for await (const job of queue('statuses', { group: 'shop', order: 'key' })) {
    if (!fails) await database.query(readFileSync('guard.sql', 'utf8'), [...JSON.parse(job.text), Number(job.key)])
    await (fails ? job.reject() : job.accept())
    if (--left === 0) break
  }
}
await add('paid', 1)
await work({ fails: true })
await add('packed', 2)
await work({})
execSync('moldau topic alter statuses --partitions 4')
await add('shipped', 3)
await work({})
execSync('moldau group redrive shop --yes')
await work({})
await database.end()`

async function checkGuard(terminal: Terminal): Promise<void> {
  const page = readFileSync(new URL('../../../docs/reference/ordered-queues.md', import.meta.url), 'utf8')
  terminal.write('guard.sql', [/```sql\n(.*?)```/s.exec(page)![1]!])
  terminal.write('guard.mjs', [GUARD])
  await terminal.run('moldau topic create statuses -p 1 && node guard.mjs')
  assert.equal(await terminal.run(`${SQL} 'SELECT DISTINCT status FROM orders'`), 'shipped\n')
}

async function killAfter(terminal: Terminal, program: string, statement: string): Promise<void> {
  const output = await terminal.run(`AFTER='${statement}' node --import ./kill.mjs ${program} || echo "exit $?"`)
  assert.match(output, /exit 137/, `${program} is killed after ${statement}:\n${output}`)
}

async function rebuildUnderFaults(terminal: Terminal): Promise<void> {
  const pay = (cents: number, partition: number) =>
    terminal.run(`echo ${cents} | moldau produce deposits -k eve -p ${partition}`)
  terminal.write('kill.mjs', [KILL])
  terminal.write('transactions.mjs', [TRANSACTIONS])
  await terminal.run(`${SQL} 'DROP TABLE totals, totals_offsets, totals_replay'`)
  for (const each of ['CREATE', ...STATEMENTS]) await killAfter(terminal, 'rebuild.mjs', each)
  await terminal.run('node rebuild.mjs')
  assert.equal(await terminal.run(TOTAL), '2250\n')

  await pay(1, 0)
  terminal.start('payer', 'node transactions.mjs')
  await terminal.prints('payer', /is open/)
  await pay(10, 0)
  await killAfter(terminal, 'rebuild.mjs', 'UPDATE totals_replay')
  await terminal.run('moldau topic alter deposits -p 4')
  await pay(100, 3)
  // The group's own offsets are then ahead of the table.
  await terminal.run('moldau group seek totals --topic deposits --to end')
  for (const each of STATEMENTS) await killAfter(terminal, 'follow.mjs', each)
  assert.equal(await terminal.run(TOTAL), '2351\n')

  for (const name of ['first', 'second']) terminal.start(name, 'node follow.mjs')
  await terminal.stop('payer')
  await terminal.run('moldau topic alter deposits -p 5')
  await pay(10_000, 4)
  await terminal.waitFor(`[ $(${TOTAL}) -ge 112361 ]`)
  await terminal.run('node rebuild.mjs')
  assert.equal(await terminal.run(TOTAL), '112361\n')
  for (const name of ['first', 'second']) await terminal.stop(name)
}

export const REBUILD: Scene = {
  needs: join(guidePackages, 'installed'),
  tools: ['initdb', 'postgres', 'psql'],
  async prepare(terminal) {
    terminal.link(guidePackages, 'pg')
    await terminal.run(`${AS_USER} initdb -D database -U postgres --auth trust --no-locale --no-sync`)
    terminal.start('database', `${AS_USER} postgres -D database -p 5432 -k '' -F -c dynamic_shared_memory_type=mmap`)
    await terminal.prints('database', /ready to accept connections/)
    await startBroker(terminal)
  },
  async after(terminal) {
    assert.equal(await terminal.run(`${SQL} 'SELECT * FROM totals ORDER BY 1'`), 'ada|1500\nbob|750\n')
    await startBroker(terminal, SHORT_SESSIONS)
    await rebuildUnderFaults(terminal)
    await checkGuard(terminal)
    await terminal.stop('database')
  }
}
