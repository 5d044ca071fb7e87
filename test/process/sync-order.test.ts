// A response to acks=all is sent only after the log file or the journal was synced, by an fdatasync that began after the
// batch was written to it. A test that kills the process cannot show this, because the page cache survives. So recorder.ts records the
// order of events inside the broker process. With the policy page-cache the same check must find errors. This shows
// that the check works.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { decodeResponse, encodeRequest } from '../../protocol/frame.ts'
import { produce } from '../../protocol/messages/produce.ts'
import type { Offset } from '../../protocol/types.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { batchFor, createTopic } from './load.ts'
import type { Recorded } from './recorder.ts'

const ANSWERS = 1_000
const PARTITIONS = 3
const IN_FLIGHT = 20
/** The broker sets the offset and the leader epoch within these first bytes of a batch. */
const ASSIGNED_BYTES = 16
const RECORDER = new URL('./recorder.ts', import.meta.url).href

interface Answered {
  readonly correlationId: number
  readonly file: string
  readonly offset: Offset
  readonly batch: Buffer
}

/** Produces ANSWERS batches with acks=all under a flush policy. Returns the responses and the recorded events. */
async function run(
  directory: string,
  policy: string,
  journalBytes = 1 << 20
): Promise<{ answered: Answered[]; events: Recorded[] }> {
  const recording = join(directory, `${policy}.json`)
  const broker = await BrokerProcess.start({
    directory: join(directory, policy),
    set: { 'moldau.log.flush.policy': policy, 'moldau.log.journal.bytes': journalBytes },
    env: { MOLDAU_RECORD: recording },
    nodeOptions: ['--import', RECORDER]
  })
  const control = await broker.connect()
  await createTopic(control, 'orders', PARTITIONS)
  await control.close()
  const connection = await broker.connect()
  const answered: Answered[] = []
  const one = async (correlationId: number) => {
    const partition = correlationId % PARTITIONS
    const records = batchFor('v', correlationId, 1)
    const topicData = [{ name: 'orders', partitionData: [{ index: partition, records }] }]
    const frame = await connection.exchange(
      encodeRequest(produce, 9, correlationId, 'recorded', { acks: -1, timeoutMs: 30_000, topicData })
    )
    const result = decodeResponse(produce, 9, frame).body.responses[0]?.partitionResponses[0]
    if (result?.errorCode !== 0) throw new Error(`error ${result?.errorCode}`)
    answered.push({
      correlationId,
      file: `orders-${partition}/${'0'.repeat(20)}.log`,
      offset: result.baseOffset,
      batch: records
    })
  }
  let next = 1_000_000
  const lane = async () => {
    while (next < 1_000_000 + ANSWERS) await one(next++)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane))
  await connection.close()
  await broker.stop()
  return { answered, events: JSON.parse(readFileSync(recording, 'utf8')) as Recorded[] }
}

/** Returns the responses that were sent before their batch was synced. */
function unsynced(answered: readonly Answered[], events: readonly Recorded[]): Answered[] {
  const responded = new Map<number, number>()
  events.forEach((event, at) => {
    if (event.kind === 'response') responded.set(event.correlationId, at)
  })
  const commits = events.map(event => (event.kind === 'journal-write' ? Buffer.from(event.base64, 'base64') : null))
  /** Whether a sync of the file began after the event `writtenAt`, and succeeded before the event `respondedAt`. */
  const isSynced = (writtenAt: number, respondedAt: number): boolean => {
    const { file } = events[writtenAt] as { file: string }
    const begun = new Set<number>()
    for (const event of events.slice(writtenAt + 1, respondedAt)) {
      if (event.kind === 'sync-begin' && event.file === file) begun.add(event.sync)
      else if (event.kind === 'sync-end' && event.ok && begun.has(event.sync)) return true
    }
    return false
  }
  return answered.filter(({ correlationId, file, offset, batch }) => {
    const respondedAt = responded.get(correlationId) ?? -1
    const writtenAt = events.findIndex(
      event =>
        event.kind === 'write' &&
        event.file === file &&
        event.batches.some(([first, last]) => first <= offset && offset <= last)
    )
    if (writtenAt < 0 || respondedAt < 0) return true
    const journaledAt = commits.findIndex(commit => commit?.includes(batch.subarray(ASSIGNED_BYTES)))
    return !isSynced(writtenAt, respondedAt) && !(journaledAt >= 0 && isSynced(journaledAt, respondedAt))
  })
}

test('without a journal, every acks=all response is sent after its segment is synced', async t => {
  const { answered, events } = await run(temporaryDirectory(), 'group-commit', 0)
  t.equal(answered.length, ANSWERS)
  t.notOk(events.some(event => event.kind === 'journal-write'))
  t.strictSame(unsynced(answered, events), [])
})

test('with the flush policy group-commit, every acks=all response is sent after its batch is synced', async t => {
  const { answered, events } = await run(temporaryDirectory(), 'group-commit')
  t.equal(answered.length, ANSWERS)
  t.strictSame(unsynced(answered, events), [])
  t.ok(events.some(event => event.kind === 'journal-write'))
  const syncs = events.filter(event => event.kind === 'sync-begin').length
  t.ok(syncs < ANSWERS, `${syncs} syncs: one sync covers several responses`)
})

test('with the flush policy page-cache, the sync-order check finds responses sent before the sync', async t => {
  const { answered, events } = await run(temporaryDirectory(), 'page-cache')
  t.equal(answered.length, ANSWERS)
  t.equal(unsynced(answered, events).length, ANSWERS)
})
