// Replays by time use the stored time bounds of tiered segments, and the newest timestamp of the deleted records.
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { replayedOffsets } from '../own-client.ts'
import { releasedFiles } from '../released-files.ts'
import { retry } from '../retries.ts'
import { PROMPT_RETENTION } from '../settings.ts'
import { linesOf } from '../shell.ts'
import { testEach } from './archives.ts'
import { startWithStore } from './brokers.ts'
import { HISTORY } from './contents.ts'
import { filesIn } from './files.ts'
import { messageAt, produce, range } from './records.ts'
import { during } from './replays.ts'

const ARCHIVES = releasedFiles('time-bounds.tgz', '0.6.0')
const WINDOW = during('history', 30, 35)
const IN_WINDOW = [[...range(30, 35), HISTORY.late]]

testEach(ARCHIVES, 'a replay finds a late record, and notices deleted ones', async (t, directory) => {
  const broker = await startWithStore(t, directory, 'data', PROMPT_RETENTION)
  t.strictSame(await replayedOffsets(broker, WINDOW), IN_WINDOW)
  for (const [topic, end] of Object.entries({ quiet: 20, history: HISTORY.end })) {
    // The newest deleted record of both topics is that of minute 9.
    t.strictSame(await replayedOffsets(broker, during(topic, 9.5, 12)), [[10, 11]], topic)
    await t.rejects(replayedOffsets(broker, during(topic, 9, 12)), { code: 'ERR_REPLAY_MISSING' })
    await produce(broker, topic, [end])
    const values = range(10, end + 1).map(offset => messageAt(offset).value)
    t.strictSame(linesOf(await broker.ok(`consume ${topic} --exit`)), values, topic)
  }
  await retry(() => broker.ok('store backup'))
  await retry(() => broker.ok('store verify --read-all'))
})

testEach(ARCHIVES, 'a replay does not need the segments that their bounds exclude', async (t, directory) => {
  const values = range(70, 120).map(offset => messageAt(offset).value!)
  const excluded = filesIn(join(directory, 'bucket'), /^topics.*\.log$/).filter(file => {
    const segment = readFileSync(file)
    return values.some(value => segment.includes(value))
  })
  t.equal(excluded.length, 10)
  for (const file of excluded) rmSync(file)
  t.strictSame(await replayedOffsets(await startWithStore(t, directory), WINDOW), IN_WINDOW)
})
