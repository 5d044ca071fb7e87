// A few periodic tasks serve all logs. They cost nothing for idle partitions, and limit disk usage.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { hasDeleteHorizon } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { Machine } from '../journal/fixture.ts'
import { batchOf, config } from '../log/fixture.ts'
import { append, Life, orders, settings, settle, topicId } from './fixture.ts'

test('an idle partition needs no timer, and an idle broker writes nothing to the disk', async t => {
  const life = new Life()
  const catalog = await life.begin()
  await catalog.getOrCreate(orders(0), topicId(1), config)
  const timers = life.clock.timerCount
  await Promise.all(Array.from({ length: 60 }, (_, i) => catalog.getOrCreate(orders(i), topicId(1), config)))
  t.equal(life.clock.timerCount, timers)
  life.clock.advance(60_000)
  await settle(life)
  life.files.log.length = 0
  for (let minute = 0; minute < 15; minute++) {
    life.clock.advance(60_000)
    await settle(life)
  }
  t.strictSame(life.files.log, [], 'no operation in 15 minutes')
  t.equal(life.clock.timerCount, timers)
  await catalog.close({ brokerEpoch: 1 })
})

async function passMinute({ clock, agenda }: Machine): Promise<void> {
  clock.advance(60_000)
  await agenda.drain()
}

test('the file of a partition that has become idle is closed, and that of a busy one stays open', async t => {
  const [machine, ...logs] = await Machine.withLogs(2)
  const isOpen = () => logs.map(log => log.state.segments.active.file.fd >= 0)
  await passMinute(machine)
  t.strictSame(isOpen(), [true, true])
  await machine.append(logs.slice(1), 'third')
  await passMinute(machine)
  t.strictSame(isOpen(), [false, true])
  t.notOk(logs[0]?.state.segments.active.offsetIndex.isLoaded)
  await machine.append(logs, 'again')
  t.strictSame(await machine.valuesAfter('drop'), ['first', 'second', 'again'])
})

test('a periodic checkpoint takes all logs with many new bytes, and the others in turn', async t => {
  const [machine, ...logs] = await Machine.withLogs(300)
  await machine.append(logs, 'x'.repeat(5000))
  await machine.append(logs.slice(-1), 'x'.repeat(300_000))
  await passMinute(machine)
  const skipped = logs.filter(log => log.state.recoveryPoint === 0)
  t.strictSame([skipped.length, logs.at(-1)?.state.recoveryPoint], [43, 4])
  await machine.append(logs, 'more')
  await passMinute(machine)
  t.strictSame(new Set(skipped.map(log => log.state.recoveryPoint)), new Set([4]))
})

test('a periodic checkpoint takes few tiny logs, and they do not delay larger ones', async t => {
  const [machine, ...logs] = await Machine.withLogs(50)
  await machine.append(logs.slice(-1), 'x'.repeat(5000))
  const skipped = () => logs.filter(log => log.recoveryPoint === 0).length
  await passMinute(machine)
  t.strictSame([skipped(), logs.at(-1)?.recoveryPoint], [17, 3])
  await passMinute(machine)
  t.equal(skipped(), 0)
})

test('soon after a segment roll, the checkpoint file contains the new recovery point', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), { ...config, segmentBytes: 200 })
  for (let count = 0; count < 4; count++) await append(log)
  await until(() => log.state.recoveryPoint > 0)
  life.clock.advance(500)
  await until(() => existsSync(join(life.directory, 'recovery-point-offset-checkpoint')))
  t.match(life.offsetsIn('recovery-point-offset-checkpoint'), /orders 0 [1-4]\n/)
  await catalog.close({ brokerEpoch: 1 })
})

test('one task runs retention for all logs, and another task expires the producers of all logs', async t => {
  const life = new Life()
  let producerIdExpirationMs = 86_400_000
  const dynamic = {
    ...settings,
    initialTaskDelayMs: 1_000,
    get producerIdExpirationMs() {
      return producerIdExpirationMs
    }
  }
  const catalog = await life.begin({ settings: dynamic })
  const small = { ...config, segmentBytes: 200, retentionMs: 1000 }
  const log = await catalog.getOrCreate(orders(0), topicId(1), small)
  for (let count = 0; count < 5; count++) await append(log)
  const idempotent = batchOf({ producerId: 7, producerEpoch: 0, baseSequence: 0 })
  log.appendAsLeader(idempotent, { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 })
  await log.flush()
  catalog.recordHighWatermark('orders-0', log.logEndOffset)
  life.clock.ms += 3_600_000
  life.clock.advance(1_000)
  await until(() => log.logStartOffset > 0)
  t.ok(log.logStartOffset > 0)
  await settle(life)
  t.equal(log.state.producers.size, 1, 'an hour is less than a day')
  producerIdExpirationMs = 3_600_000
  life.clock.advance(600_000)
  await settle(life)
  t.equal(log.state.producers.size, 0, 'the new setting applies')
  life.clock.advance(60_000)
  await until(() => existsSync(join(life.directory, 'log-start-offset-checkpoint')))
  await catalog.close({ brokerEpoch: 1 })
  t.match(life.offsetsIn('log-start-offset-checkpoint'), `orders 0 ${log.logStartOffset}\n`)
})

test('one task compacts all logs, and the checkpoint file records how far each log is compacted', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const compacted = { ...config, deletes: false, compacts: true, segmentBytes: 300 }
  const log = await catalog.getOrCreate(orders(0), topicId(1), compacted)
  for (let count = 0; count < 12; count++) {
    const value = Buffer.from(`${count}`)
    const batch = buildBatch({ records: [{ timestamp: 1_700_000_000_000, key: Buffer.from('same'), value }] })
    log.appendAsLeader(batch, { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 })
    await log.flush()
  }
  // Only segments below the recovery point are compacted, and a roll advances it in the background.
  await checkpoint(log.state)
  catalog.recordHighWatermark('orders-0', log.logEndOffset)
  const size = log.state.segments.sizeInBytes
  life.clock.advance(15_000)
  await until(() => life.eventNames().includes('log-cleaned'))
  await until(() => [...catalog.cleaner.status()].every(each => each.state === 'idle'))
  t.match(life.offsetsIn('cleaner-offset-checkpoint'), /^0\n1\norders 0 \d+\n$/)
  t.ok(log.state.segments.sizeInBytes < size, 'superseded records are removed')
  shows(t, [...catalog.cleaner.status()], [{ name: 'orders-0', state: 'idle', lastError: null }])
  const recorded = life.offsetsIn('cleaner-offset-checkpoint')
  await catalog.close({ brokerEpoch: 1 })
  t.equal(life.offsetsIn('cleaner-offset-checkpoint'), recorded)
  catalog = await life.begin()
  await catalog.getOrCreate(orders(0), topicId(1), compacted)
  await catalog.remove(orders(0))
  t.equal(life.offsetsIn('cleaner-offset-checkpoint'), '0\n0\n')
  await catalog.close({ brokerEpoch: 1 })
})

test('client appends are refused while the free space is below the disk reserve', async t => {
  const life = new Life()
  let free = 5_000
  const catalog = await life.begin({ settings: { ...settings, diskReserveBytes: 1_000 } })
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  life.files.diskUsage = async () => ({ freeBytes: free, totalBytes: 10_000 })
  t.equal(await append(log), 1)
  free = 999
  t.equal(await append(log), 2, 'checked at most once a second')
  life.clock.ms += 1_000
  t.equal(catalog.diskSpace.isLow, false)
  await catalog.diskSpace.check()
  t.equal(catalog.diskSpace.isLow, true)
  await t.rejects(append(log), /"refused","errorCode":56/)
  t.equal(log.logEndOffset, 2, 'no offset was assigned')
  free = 1_050
  life.clock.ms += 1_000
  await catalog.diskSpace.check()
  t.equal(catalog.diskSpace.isLow, true, 'free space must exceed the reserve by 10 %')
  free = 1_100
  await catalog.diskSpace.check()
  t.equal(await append(log), 3)
  t.strictSame(life.eventNames(), ['disk-filling', 'disk-low', 'disk-recovered'])
  t.strictSame(await catalog.volume(), { totalBytes: 10_000, usableBytes: 1_100 })
  await catalog.close({ brokerEpoch: 1 })
})

test('a free-space check does not forget appends that are still queued', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const { diskSpace } = catalog
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  await append(log)
  life.files.diskUsage = async () => ({ freeBytes: 10_000_000, totalBytes: 10_000_000 })
  await diskSpace.check()
  const before = diskSpace.spareBytes
  const pause = Promise.withResolvers<void>()
  const held = log.state.writer.hold(() => pause.promise)
  const batch = batchOf({ valueBytes: 300_000 })
  log.noteDiskUse(batch.length)
  log.appendAsLeader(batch, { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 })
  await diskSpace.check()
  t.equal(diskSpace.spareBytes, before - batch.length)
  pause.resolve()
  await held
  await log.flush()
  await diskSpace.check()
  t.equal(diskSpace.spareBytes, before, 'only the check counts what is written')
  await catalog.close({ brokerEpoch: 1 })
})

test('heavy writes between two free-space checks are refused before they use up the disk reserve', async t => {
  const life = new Life()
  let free = 100_000_000
  let asked = 0
  life.files.diskUsage = async () => {
    asked++
    return { freeBytes: free, totalBytes: 200_000_000 }
  }
  const catalog = await life.begin({ settings: { ...settings, diskReserveBytes: 50_000_000 } })
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  const batch = batchOf({ valueBytes: 1_000_000 })
  const fill = async () => {
    for (let count = 0; ; count++) {
      const result = log.appendAsLeader(Buffer.from(batch), {
        leaderEpoch: 0,
        origin: 'client',
        nowMs: 1_700_000_000_000
      })
      if (result.kind !== 'appended') return count
      free -= batch.length
      if (count % 8 === 7) await log.flush()
    }
  }
  t.ok((await fill()) <= 51, 'although the clock does not advance')
  t.ok(free >= 48_900_000, `${free} bytes left`)
  await settle(life)
  t.ok(asked > 3)
  t.strictSame(life.eventNames(), ['disk-filling', 'disk-low'])
  await log.flush()
  await catalog.close({ brokerEpoch: 1 })
})

test('the high watermark does not go back while its checkpoint file is written', async t => {
  const [machine, log] = await Machine.withLogs(1)
  const { agenda, catalog } = machine
  const { name, topicPartition, logEndOffset } = log!
  catalog.recordHighWatermark(name, logEndOffset)
  const writing = catalog.parts.checkpoints.writeHighWatermarks(catalog.parts.logs)
  const seen = new Set<number>()
  while (!(await agenda.happens(writing, 1))) seen.add(catalog.highWatermarkOf(topicPartition))
  t.strictSame([...seen], [logEndOffset])
  t.equal(catalog.highWatermarkOf(topicPartition), logEndOffset)
  t.notOk(catalog.parts.checkpoints.hasNewHighWatermarks)
})

test('with a clock that can be in doubt, only a leader deletes by age, and only by the time for deleting', async t => {
  const life = new Life()
  const laterMs = life.clock.nowMs() + 2 * config.retentionMs
  let expiryMs = 0
  const catalog = await life.begin({
    clock: Object.assign(life.clock, { nowMs: () => laterMs, expiryMs: () => expiryMs })
  })
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  catalog.recordHighWatermark('orders-0', await append(log))
  const startAfterCheck = async (): Promise<number> => {
    await catalog.deleteOldSegments()
    return log.logStartOffset
  }
  t.equal(await startAfterCheck(), 0, 'the time is unknown')
  expiryMs = laterMs
  log.isLed = false
  t.equal(await startAfterCheck(), 0, 'a follower')
  log.isLed = true
  t.equal(await startAfterCheck(), 1)
  await catalog.close({ brokerEpoch: 1 })
})

test('while the clocks disagree, compaction goes on, but gives no tombstone a delete horizon', async t => {
  const life = new Life()
  let behindMs = 3_600_000
  const clock = Object.assign(life.clock, { expiryMs: () => life.clock.nowMs() - behindMs })
  const catalog = await life.begin({ clock })
  const compacted = { ...config, deletes: false, compacts: true, segmentBytes: 100, minCleanableDirtyRatio: 0 }
  const log = await catalog.getOrCreate(orders(0), topicId(1), compacted)
  const hasHorizonAfter = async (keys: readonly string[]): Promise<boolean> => {
    for (const key of keys) {
      const batch = buildBatch({ records: [{ key: Buffer.from(key), value: null, timestamp: clock.nowMs() }] })
      log.appendAsLeader(batch, { leaderEpoch: 0, origin: 'client', nowMs: clock.nowMs() })
      catalog.recordHighWatermark('orders-0', await log.flush())
    }
    await catalog.parts.housekeeping.checkpoint()
    await catalog.cleaner.cleanAll()
    return hasDeleteHorizon(readFileSync(log.state.segments.first.file.path), 0)
  }
  t.equal(await hasHorizonAfter(['a', 'b']), false)
  t.ok(life.eventNames().includes('log-cleaned'))
  behindMs = 0
  t.equal(await hasHorizonAfter(['c']), true)
  await catalog.close({ brokerEpoch: 1 })
})
