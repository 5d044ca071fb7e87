// The offsets of a segment differ by less than 2^31. A log that jumps further keeps its records through a crash, also if it
// cannot create a file at that moment.
import { test } from 'tap'
import { baseOffset, setBaseOffset, setPartitionLeaderEpoch } from '../../../protocol/records/batch.ts'
import { emptyBatch } from '../../../protocol/records/empty-batch.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import type { Log } from '../../../storage/log/log.ts'
import { batchOf, config } from '../log/fixture.ts'
import { append, Life, orders, topicId } from './fixture.ts'

const EPOCH = 3
const FAR = 5e9

function appendAt(log: Log, offset: number): void {
  const batch = batchOf()
  setBaseOffset(batch, 0, offset)
  setPartitionLeaderEpoch(batch, 0, EPOCH)
  log.appendAsFollower(batch, EPOCH)
}

/** As a mirror does. */
function skipToFar(log: Log): void {
  for (let upto = 1e9; upto <= FAR; upto += 1e9) log.appendAsFollower(emptyBatch(log.logEndOffset, upto, EPOCH), EPOCH)
}

async function afterCrash(life: Life, catalog: Catalog, log: Log) {
  await log.flush()
  await life.kill(catalog)
  const reopened = await life.begin()
  const again = await reopened.getOrCreate(orders(0), topicId(1), config)
  const { records } = await again.read(FAR, { upto: FAR + 1, maxBytes: 1000, minOneMessage: true })
  const found = { end: again.logEndOffset, read: baseOffset(records[0]!, 0), quarantined: again.state.quarantined }
  await reopened.close({ brokerEpoch: 1 })
  return found
}

const WHOLE = { end: FAR + 1, read: FAR, quarantined: [] }

test('a log without a directory starts the segments that high offsets need', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), config)
  skipToFar(log)
  appendAt(log, FAR)
  t.equal(log.state.isUnmade, true)
  t.strictSame(await afterCrash(life, catalog, log), WHOLE)
})

test('so does a log whose writes are paused for a move, and its preallocated segment loses its zeros', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), { ...config, preallocate: true })
  await append(log)
  for (let count = 0; count < 2; count++) await append(log, 1, config.segmentBytes / 2)
  const preallocated = log.state.segments.active
  await log.state.writer.hold(async () => {
    skipToFar(log)
    appendAt(log, FAR)
    t.equal(life.files.sizeOf(log.state.segments.active.file.path), null, 'no file is created meanwhile')
  })
  t.equal(life.files.sizeOf(preallocated.file.path), preallocated.sizeInBytes)
  await log.flush()
  await catalog.close({ brokerEpoch: 1 })
  const reopened = await life.begin()
  t.strictSame(await afterCrash(life, reopened, await reopened.getOrCreate(orders(0), topicId(1), config)), WHOLE)
})

for (const before of [0, 1]) {
  test(`a follower with ${before} records spans a gap of its leader that is too wide for a segment`, async t => {
    const life = new Life()
    const catalog = await life.begin()
    const log = await catalog.getOrCreate(orders(0), topicId(1), config)
    if (before > 0) await append(log)
    t.throws(() => appendAt(log, 2 ** 50), { code: 'ERR_CORRUPT_BATCH' })
    appendAt(log, FAR)
    t.strictSame(log.epochs.latest, { epoch: EPOCH, startOffset: FAR })
    t.strictSame(await afterCrash(life, catalog, log), WHOLE)
  })
}
