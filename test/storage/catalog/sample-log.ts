// A log that needs every file beside its segments, and the answers that depend on these files.
import assert from 'node:assert/strict'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Log } from '../../../storage/log/log.ts'
import { abortedBetween } from '../../../storage/log/read/committed-read.ts'

export const START_MS = 1_700_000_000_000

/** Six batches in one leader epoch. Their last transaction stays open, and is aborted in the next epoch. */
export function appendEpoch(log: Log, leaderEpoch: number): void {
  const producer = { producerId: 7, producerEpoch: 0 }
  for (const step of ['record', 'abort', 'record', 'commit', 'record', 'record']) {
    const nowMs = START_MS + log.logEndOffset
    const records = [{ timestamp: nowMs, key: null, value: Buffer.from('value') }]
    const batch =
      step === 'record'
        ? buildBatch({ ...producer, transactional: true, records })
        : buildMarker({ ...producer, commits: step === 'commit', coordinatorEpoch: 0 }, nowMs)
    assert.equal(log.appendAsLeader(batch, { leaderEpoch, origin: 'coordinator', nowMs }).kind, 'appended')
  }
}

/** What clients, other replicas, compaction and uploads can learn from the log. */
export async function answersOf(log: Log) {
  const { logStartOffset, logEndOffset, epochs } = log
  const byOffset = []
  for (let offset = logStartOffset; offset < logEndOffset; offset += 1 + (offset % 2)) {
    const read = await log.read(offset, { maxBytes: 1, upto: logEndOffset, minOneMessage: true })
    const found = await log.offsetForTimestamp(START_MS + offset, logEndOffset)
    byOffset.push([read.endOffset, found?.offset, epochs.epochForOffset(offset)])
  }
  return {
    logStartOffset,
    logEndOffset,
    byOffset,
    lastEpoch: epochs.latest,
    stableOffset: log.lastStableOffset(logEndOffset),
    aborted: abortedBetween(log.state, logStartOffset, logEndOffset)
  }
}
