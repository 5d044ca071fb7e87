// Settings or timestamps that ask for a new segment with every batch do not fill the heap with segments.
import { test } from 'tap'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { discard } from '../../../storage/log/close.ts'
import { Log } from '../../../storage/log/log.ts'
import { FEW_SEGMENTS, SEGMENT_HEAP_BYTES } from '../../../storage/log/segments/segments.ts'
import { batchOf, config, logFixture } from './fixture.ts'

const client = { leaderEpoch: 1, origin: 'client', nowMs: 0 } as const

test('at the limit of segments a log fills its active segment, and other logs still get a few', async t => {
  const segmentLimit = new MemoryLimit(() => 10 * SEGMENT_HEAP_BYTES)
  const filled = async (): Promise<Log> => {
    const { options, clock } = await logFixture({ segmentLimit, config: { ...config, segmentMs: 1 } })
    const log = await Log.open(options)
    for (let index = 0; index < 50; index++) log.appendAsLeader(batchOf({ timestamp: 1000 * index }), client)
    clock.endTurn()
    await log.flush()
    return log
  }
  const logs = [await filled(), await filled()]
  t.strictSame(
    logs.map(log => [log.logEndOffset, log.state.segments.count]),
    [
      [50, 11],
      [50, FEW_SEGMENTS]
    ]
  )
  t.not(segmentLimit.reachedCount, 0)
  for (const log of logs) await discard(log.state)
  t.equal(segmentLimit.usedBytes, 0, 'a closed log does not count')
})
