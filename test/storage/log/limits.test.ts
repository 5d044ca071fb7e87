// Rules of a log at their exact limits, and rules that only show in the files or in large reads.
import { test } from 'tap'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { checkpoint, isWrittenDown } from '../../../storage/log/checkpoint.ts'
import { Log } from '../../../storage/log/log.ts'
import { ProducerStates } from '../../../storage/log/producers/producers.ts'
import { roll } from '../../../storage/log/segment-life.ts'
import { OffsetIndex } from '../../../storage/log/segments/offset-index.ts'
import { Segment } from '../../../storage/log/segments/segment.ts'
import { sampleConfig } from '../sample-config.ts'
import { batchOf, logFixture } from './fixture.ts'

const AS_LEADER = { leaderEpoch: 0, origin: 'coordinator', nowMs: 1_700_000_000_000 } as const

test('a producer expires exactly producer.id.expiration.ms after its last batch', async t => {
  const states = new ProducerStates({ producerIdExpirationMs: 500 })
  states.update(batchOf({ timestamp: 1000, producerId: 1, producerEpoch: 0, baseSequence: 0 }), 0)
  states.expire(1499)
  t.equal(states.size, 1)
  states.expire(1500)
  t.equal(states.size, 0)
})

test('an offset index ends before an entry that repeats the position of the entry before it', async t => {
  const files = new MemoryFiles()
  const entries = Buffer.alloc(16)
  for (const [index, value] of [5, 100, 9, 100].entries()) entries.writeInt32BE(value, 4 * index)
  await files.writeFileAtomically('/index', entries)
  t.equal(new OffsetIndex(files, '/index', 0).count, 1)
})

test('a corrected timestamp of a segment is indexed with its own offset', async t => {
  const segment = new Segment(new MemoryFiles(), '/', 0, { sizeInBytes: 0, createdMs: 0, rollJitterMs: 0 })
  segment.resetIndexes()
  segment.note(3, 9000, 100, 4096)
  segment.correctTimestamp({ timestamp: 1000, offset: 2 })
  segment.seal()
  t.strictSame(segment.timeIndex.last(), { timestamp: 1000, offset: 2 })
})

test('with preallocate, a new segment file has the size of a full segment', async t => {
  const { files, options } = await logFixture({ config: sampleConfig({ preallocate: true, segmentBytes: 4096 }) })
  const log = await Log.open(options)
  log.appendAsLeader(batchOf(), AS_LEADER)
  roll(log.state, AS_LEADER.nowMs)
  t.equal(files.sizeOf(log.state.segments.active.file.path), 4096)
})

test('a log without records needs no snapshot of its producers only if it never had a record', async t => {
  const isUpToDate = async (baseOffset: number): Promise<boolean> => {
    const { files, options } = await logFixture({ cleanShutdown: true, recoveryPoint: baseOffset })
    await files.mkdir(options.directory)
    await files.writeFileAtomically(`${options.directory}/${String(baseOffset).padStart(20, '0')}.log`, Buffer.alloc(0))
    const log = await Log.open(options)
    await checkpoint(log.state)
    await log.state.snapshots.delete(baseOffset)
    return isWrittenDown(log.state)
  }
  t.equal(await isUpToDate(0), true)
  t.equal(await isUpToDate(5), false)
})
