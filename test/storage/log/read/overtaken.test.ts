// Retention, compaction or the removal of the log changes files while another operation uses them. The other operation
// must return a complete result. It must write nothing into a new log with the same name.
import { test } from 'tap'
import type { Files } from '../../../../storage/files/files.ts'
import { checkpoint } from '../../../../storage/log/checkpoint.ts'
import { Log } from '../../../../storage/log/log.ts'
import { offsetForTimestamp } from '../../../../storage/log/read/reader.ts'
import { deleteOldSegments } from '../../../../storage/log/retention.ts'
import { shows } from '../../../harness/shows.ts'
import { until } from '../../../harness/waiting.ts'
import { append, Life, orders, topicId } from '../../catalog/fixture.ts'
import { sampleConfig } from '../../sample-config.ts'
import { batchOf, config, type LogFixture, logFixture } from '../fixture.ts'

const client = { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 } as const
const FAR = 1_700_000_060_000

/** Creates ten segments of one record each. The first two segments get a largest timestamp that is later than the
 *  timestamps of their records. So a lookup by time reads these segments, although they do not contain the result. */
async function manySegments(): Promise<LogFixture & { log: Log }> {
  const fixture = await logFixture({ config: { ...config, segmentBytes: 200 } })
  const log = await Log.open(fixture.options)
  for (let index = 0; index < 10; index++) {
    log.appendAsLeader(batchOf({ timestamp: index === 9 ? FAR : 1_700_000_000_000, valueBytes: 100 }), client)
    await log.flush()
  }
  await checkpoint(log.state)
  for (const each of [0, 1]) log.state.segments.at(each)?.noteTimestamp(each, FAR)
  return { ...fixture, log }
}

/** Delays the next read until `release` is called. */
function holdRead(files: LogFixture['files']): { isHeld: () => boolean; release: () => void } {
  const read = files.read.bind(files)
  let release = (): void => {}
  let isHeld = false
  files.read = async (fd, buffer, position) => {
    files.read = read
    isHeld = true
    await new Promise<void>(resolve => {
      release = resolve
    })
    return read(fd, buffer, position)
  }
  return { isHeld: () => isHeld, release: () => release() }
}

test('a lookup by timestamp continues in the remaining segments if retention deletes segments meanwhile', async t => {
  const { log, files, clock } = await manySegments()
  const held = holdRead(files)
  const lookup = offsetForTimestamp(log.state, FAR, 100)
  await until(held.isHeld)
  log.config = { ...config, segmentBytes: 200, retentionBytes: 200 }
  t.ok(deleteOldSegments(log.state, log.logEndOffset, clock.nowMs()) > 2)
  await log.flush()
  await until(() => files.sizeOf('/data/t-0/00000000000000000001.log') === null)
  held.release()
  shows(t, await lookup, { offset: 9, timestamp: FAR })
})

test('a clean shutdown trims a preallocated segment file, even if all records are already checkpointed', async t => {
  const life = new Life()
  const preallocated = sampleConfig({ preallocate: true, segmentBytes: 4096 })
  let catalog = await life.begin()
  let log = await catalog.getOrCreate(orders(0), topicId(1), preallocated)
  for (let index = 0; index < 20; index++) await append(log, 1, 400)
  await checkpoint(log.state)
  const { logEndOffset, segments } = log.state
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  log = await catalog.getOrCreate(orders(0), topicId(1), preallocated)
  t.equal(log.state.wasWalked, false)
  t.equal(log.logEndOffset, logEndOffset)
  t.equal(log.state.segments.active.sizeInBytes, segments.active.sizeInBytes)
  await catalog.close({ brokerEpoch: 1 })
})

test('a checkpoint that outlives its removed log writes nothing into a new log with the same name', async t => {
  const life = new Life()
  let hold = (_: string): Promise<void> | null => null
  const files: Files = new Proxy(life.files, {
    get: (target, key) => {
      if (key !== 'fdatasync') return Reflect.get(target, key)
      return async (fd: number) => {
        const path = life.files.log.findLast(each => each.operation === 'open')?.path ?? ''
        await hold(path)
        await target.fdatasync(fd)
      }
    }
  })
  const catalog = await life.begin({ files })
  const old = await catalog.getOrCreate(orders(0), topicId(1), config)
  for (let index = 0; index < 30; index++) await append(old, 1, 1000)
  let release = (): void => {}
  let isHeld = false
  hold = path => {
    if (!path.endsWith('index')) return null
    isHeld = true
    return new Promise(resolve => {
      const before = release
      release = () => {
        before()
        resolve()
      }
    })
  }
  const checkpointed = checkpoint(old.state).catch(() => {})
  await until(() => isHeld)
  hold = () => null
  await catalog.remove(orders(0))
  const anew = await catalog.getOrCreate(orders(0), topicId(2), config)
  await append(anew, 1)
  release()
  await checkpointed
  const names = await life.files.readdir(anew.state.directory)
  t.strictSame(
    names.filter(each => each.endsWith('.snapshot')),
    []
  )
  t.equal(old.isOffline, true)
  await catalog.close({ brokerEpoch: 1 })
})
