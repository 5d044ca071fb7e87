// Logs are truncated and removed. At no time do the checkpoint files contain an offset beyond the end of a log.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { advanceLogStartOffset } from '../../../storage/log/retention.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { config } from '../log/fixture.ts'
import { append, Life, orders, settle, topicId } from './fixture.ts'

const read = (life: { directory: string }, file: string) => readFileSync(join(life.directory, file), 'utf8')

test('the checkpointed log end is correct after a log is truncated and grows back to its old end', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  for (let offset = 0; offset < 6; offset++) await append(log)
  t.equal(await log.truncateTo(4), 4)
  for (let offset = 4; offset < 6; offset++) await append(log)
  await catalog.parts.housekeeping.checkpoint()
  await catalog.close({ brokerEpoch: 1 })
  t.match(read(life, 'recovery-point-offset-checkpoint'), /orders 0 6/)
  catalog = await life.begin()
  shows(t, (await catalog.getOrCreate(orders(0), topicId(1), config)).state, { logEndOffset: 6, wasWalked: false })
  await catalog.close({ brokerEpoch: 1 })
})

test('the offsets in the checkpoint files are lowered before a log is truncated', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  for (let count = 0; count < 6; count++) await append(log)
  catalog.recordHighWatermark('orders-0', 6)
  life.clock.advance(30_000)
  await until(() => existsSync(join(life.directory, 'recovery-point-offset-checkpoint')))
  await settle(life)
  t.match(read(life, 'moldau-synced-end-checkpoint'), 'orders 0 6')
  let seen = ''
  life.files.fault = (operation, path) => {
    if (operation === 'ftruncate' && path.endsWith('.log') && seen === '') {
      seen = read(life, 'moldau-synced-end-checkpoint') + read(life, 'recovery-point-offset-checkpoint')
    }
    return null
  }
  t.equal(await log.truncateTo(4), 4)
  t.match(seen, /orders 0 4 .*\n0\n2\norders 0 4\n/s)
  await append(log)
  catalog.recordHighWatermark('orders-0', 5)
  life.clock.advance(60_000)
  await until(() => read(life, 'moldau-synced-end-checkpoint').includes('orders 0 5'))
  await life.kill(catalog)
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(0), topicId(1), config)).logEndOffset, 5)
  await catalog.close({ brokerEpoch: 1 })
})

test('a truncation also lowers the log start offset and the high watermark in the checkpoint files', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  for (let count = 0; count < 6; count++) await append(log)
  advanceLogStartOffset(log.state, 5)
  catalog.recordHighWatermark('orders-0', 6)
  life.clock.advance(30_000)
  life.clock.advance(60_000)
  const recorded = (name: string) => read(life, `${name}-checkpoint`)
  await until(() => existsSync(join(life.directory, 'log-start-offset-checkpoint')))
  await until(() => recorded('log-start-offset').includes('orders 0 5'))
  await settle(life)
  t.equal(await log.truncateTo(2), 2, 'after an unclean election the leader has no more records')
  t.equal(catalog.highWatermarkOf(orders(0)), 2, 'retention and compaction use it')
  await append(log)
  await append(log)
  await life.kill(catalog)
  catalog = await life.begin()
  const { logStartOffset, logEndOffset } = await catalog.getOrCreate(orders(0), topicId(1), config)
  t.strictSame(
    { logStartOffset, logEndOffset },
    { logStartOffset: 2, logEndOffset: 4 },
    'records acknowledged since then exist'
  )
  t.ok(catalog.highWatermarkOf(orders(0)) <= 2)
  await catalog.close({ brokerEpoch: 1 })
})

test('the log start offset is recorded before a log is truncated to it', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  for (let count = 0; count < 6; count++) await append(log)
  advanceLogStartOffset(log.state, 4)
  const file = 'log-start-offset-checkpoint'
  let seen: string | undefined
  life.files.fault = (operation, path) => {
    if (operation === 'ftruncate' && path.endsWith('.log')) {
      seen ??= existsSync(join(life.directory, file)) ? life.offsetsIn(file) : ''
    }
    return null
  }
  t.equal(await log.truncateTo(4), 4)
  t.equal(seen, '0\n1\norders 0 4\n')
  await catalog.close({ brokerEpoch: 1 })
})

test('a shutdown waits for the end of a truncation', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  for (let count = 0; count < 6; count++) await append(log)
  const cut = log.truncateTo(4)
  await log.close()
  t.equal(await Promise.race([cut, 'still running']), 4)
  await life.kill(catalog)
  catalog = await life.begin()
  const back = await catalog.getOrCreate(orders(0), topicId(1), config)
  t.equal(back.logEndOffset, 4)
  await catalog.close({ brokerEpoch: 1 })
})

test('a log that is removed during its first checkpoint leaves no stale offsets for a recreated log', async t => {
  const life = new Life()
  const held: (() => void)[] = []
  let isHolding = true
  const files = new Proxy(life.files, {
    get(target, key) {
      const member = Reflect.get(target, key, target) as unknown
      if (key !== 'writeFileAtomically') return member
      return async (file: string, bytes: Buffer) => {
        if (isHolding && file.endsWith('recovery-point-offset-checkpoint'))
          await new Promise<void>(resolve => held.push(resolve))
        await target.writeFileAtomically(file, bytes)
      }
    }
  })
  let catalog = await life.begin({ files })
  await append(await catalog.getOrCreate(orders(0), topicId(1), config), 100)
  life.clock.advance(30_000)
  await until(() => held.length > 0)
  const removed = catalog.remove(orders(0))
  await settle(life)
  isHolding = false
  for (const go of held) go()
  await removed
  await append(await catalog.getOrCreate(orders(0), topicId(2), config), 1)
  await settle(life)
  t.notMatch(read(life, 'recovery-point-offset-checkpoint'), 'orders 0 100')
  await life.kill(catalog)
  catalog = await life.begin()
  t.equal((await catalog.getOrCreate(orders(0), topicId(2), config)).logEndOffset, 1, 'not refused as corrupt')
  await catalog.close({ brokerEpoch: 1 })
})
