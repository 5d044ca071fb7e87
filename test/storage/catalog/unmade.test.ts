// A log without appends uses no disk space. Its first batch waits until the directory and partition.metadata are
// durable. All other operations work as on any log.
import { existsSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'tap'
import type { Files } from '../../../storage/files/files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import type { Log } from '../../../storage/log/log.ts'
import { deleteOldSegments } from '../../../storage/log/retention.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { batchOf, config } from '../log/fixture.ts'
import { append, Life, orders, settle, topicId } from './fixture.ts'

const small = { ...config, segmentBytes: 1000, indexIntervalBytes: 100 }

function queue(log: Log, valueBytes = 20): void {
  const o = { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 } as const
  const { kind } = log.appendAsLeader(batchOf({ count: 1, valueBytes }), o)
  if (kind !== 'appended') throw new Error(kind)
}

/** Returns the file operations since operation number `from`. Includes only the log directory itself, and the files and
 *  directories in it whose names begin with `name`. */
function steps(life: Life, from: number, name: string): string[] {
  const { log, directory } = { log: life.files.log.slice(from), directory: life.directory }
  const isOurs = (path: string) => path === join(directory) || path.startsWith(join(directory, name))
  return log.filter(({ path }) => isOurs(path)).map(({ operation, path }) => `${operation} ${basename(path)}`)
}

test('a new log has no files until its first batch, and writes that batch once the directory is durable', async t => {
  const life = new Life()
  let catalog = await life.begin()
  for (let index = 0; index < 3; index++) await catalog.getOrCreate(orders(index), topicId(1), config)
  const begun = catalog.begin(orders(3), topicId(1), config) as Log
  t.equal(catalog.begin(orders(3), topicId(1), config), null, 'it exists')
  t.equal(await catalog.getOrCreate(orders(3), topicId(1), config), begun)
  t.strictSame(
    readdirSync(life.directory).filter(each => each.startsWith('orders')),
    []
  )
  const from = life.files.log.length
  let published = -1
  begun.onSynced(end => {
    published = end
  })
  queue(begun)
  t.equal(begun.state.isUnmade, true)
  await until(() => published === 1)
  const done = steps(life, from, 'orders-3')
  const at = (step: string) => done.indexOf(step)
  t.ok(at('mkdir orders-3') >= 0)
  for (const name of ['partition.metadata', '00000000000000000000.log'])
    t.ok(at('mkdir orders-3') < at(`open ${name}`) && at(`open ${name}`) < at('syncDirectory orders-3'), name)
  t.ok(at('syncDirectory data') > at('mkdir orders-3'))
  t.ok(
    at('writev 00000000000000000000.log') > at('syncDirectory data'),
    'no data is written before the directory is durable'
  )
  t.equal(begun.state.durableEndOffset, 1)
  await life.kill(catalog)

  catalog = await life.begin()
  t.equal(catalog.begin(orders(3), topicId(1), config), null, 'it is on the disk')
  shows(t, (await catalog.getOrCreate(orders(3), topicId(1), config)).state, { logEndOffset: 1, isUnmade: false })
  shows(t, catalog.begin(orders(0), topicId(1), config)?.state, { logEndOffset: 0, isUnmade: true })
  await catalog.close({ brokerEpoch: 1 })
  t.notOk(existsSync(join(life.directory, 'orders-0')))
  t.equal(catalog.begin(orders(1), topicId(1), config), null, 'closed')
})

test('a shutdown waits until the first batches of many new logs are on the disk', async t => {
  const life = new Life()
  let catalog = await life.begin()
  for (let index = 0; index < 40; index++) {
    const log = catalog.begin(orders(index), topicId(1), small) as Log
    for (let batch = 0; batch < 5; batch++) queue(log, 400)
  }
  await catalog.close({ brokerEpoch: 1 })
  t.strictSame(life.offline, [])
  catalog = await life.begin()
  t.not(catalog.cleanShutdown, null)
  for (let index = 0; index < 40; index++) {
    const log = await catalog.getOrCreate(orders(index), topicId(1), small)
    if (log.logEndOffset !== 5 || log.state.wasWalked) t.fail(`orders-${index} ends at ${log.logEndOffset}`)
  }
  await catalog.close({ brokerEpoch: 1 })
})

test('reads, truncations, checkpoints and rolls work while the directory of a log is being created', async t => {
  const life = new Life({ tailCacheBytes: 1 })
  const catalog = await life.begin()
  const log = catalog.begin(orders(0), topicId(1), small) as Log
  t.equal(await checkpoint(log.state), 0)
  t.equal(await log.flush(), 0)
  roll(log.state, 1_700_000_000_000)
  t.equal(deleteOldSegments(log.state, 0, 1_800_000_000_000), 0)
  t.equal(log.state.isUnmade, true, 'none of these needs a directory')
  for (let batch = 0; batch < 5; batch++) queue(log, 400)
  t.equal(log.state.segments.count, 1, 'no roll before the directory exists')
  const read = await log.read(3, { upto: 5, maxBytes: 1, minOneMessage: true })
  t.equal(read.endOffset, 4, 'not in the tail cache, so the read waits for the file')
  await append(log, 1, 400)
  t.equal(log.state.segments.count, 2, 'then it rolls')

  const cut = catalog.begin(orders(1), topicId(1), small) as Log
  t.equal(await cut.truncateTo(0), 0)
  t.equal(cut.state.isUnmade, true)
  t.equal(await cut.truncateFullyAndStartAt(70), 70)
  t.strictSame(
    readdirSync(join(life.directory, 'orders-1')).filter(each => each.endsWith('.log')),
    ['00000000000000000070.log']
  )
  const tail = catalog.begin(orders(2), topicId(1), small) as Log
  for (let batch = 0; batch < 3; batch++) queue(tail)
  t.equal(await tail.truncateTo(2), 2)
  queue(tail)
  t.equal(await checkpoint(tail.state), 3)
  await catalog.close({ brokerEpoch: 1 })
  t.strictSame(life.offline, [])
})

test('removing a log while its directory is being created does not affect a new log of the same name', async t => {
  const life = new Life()
  let release: (() => void) | null = null
  const files: Files = new Proxy(life.files, {
    get: (target, key) => {
      if (key !== 'syncDirectory' || release !== null) return Reflect.get(target, key)
      return async (...args: Parameters<Files['syncDirectory']>) => {
        if (args[0].endsWith('orders-0')) await new Promise<void>(resolve => (release = resolve))
        await target.syncDirectory(...args)
      }
    }
  })
  const catalog = await life.begin({ files })
  catalog.begin(orders(0), topicId(1), config)
  await catalog.remove(orders(0))
  const old = catalog.begin(orders(0), topicId(1), config) as Log
  queue(old)
  await until(() => release !== null)
  const removed = catalog.remove(orders(0))
  const anew = catalog.getOrCreate(orders(0), topicId(2), config)
  t.equal(catalog.begin(orders(0), topicId(2), config), null, 'the name is still in use')
  ;(release as unknown as () => void)()
  await removed
  await append(await anew, 2)
  t.equal(old.isOffline, true)
  life.clock.advance(config.fileDeleteDelayMs)
  await settle(life)
  t.strictSame(
    readdirSync(life.directory).filter(each => each.startsWith('orders')),
    ['orders-0']
  )
  t.equal((await anew).logEndOffset, 2)
  await catalog.close({ brokerEpoch: 1 })
})

test('if the partition directory of a new log cannot be created, the whole log directory goes offline', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = catalog.begin(orders(0), topicId(1), config) as Log
  life.files.fault = (operation, path) => (operation === 'syncDirectory' && path.endsWith('orders-0') ? 'EIO' : null)
  queue(log)
  await t.rejects(log.flush(), { code: 'ERR_LOG_OFFLINE' })
  t.equal(life.offline.length, 1)
  t.equal(log.isOffline, true)
  await catalog.close({ brokerEpoch: 1 })
})
