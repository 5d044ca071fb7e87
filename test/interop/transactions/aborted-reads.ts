// Clients drop aborted records themselves, using the list of aborted transactions that the broker sends with the
// records. Each client does this in its own way, so in this test each client reads interleaved transactions from every
// offset, before and after compaction.
import assert from 'node:assert/strict'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { batchesOf, isControl, lastOffset } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { createTopics, sendToEach } from '../frame/cluster-requests.ts'
import { send } from '../frame/kafkajs-client.ts'
import { type Checks, type Target, until } from '../frame/suite.ts'
import {
  type CommittedReader,
  patientKafka,
  type TransactionalProducer,
  type TransactionClient
} from '../frame/transaction-clients.ts'

/** The first letter of a step names a producer. The second character is the key to write, `+` to commit, or `-` to
 *  abort. Transactions end in a different order than they begin, and a producer commits directly after it has
 *  aborted. */
const STEPS = 'a1 b2 c3 a4 c- b- c1 b5 a- a2 c+ c1 b- a+ a3 b2 c- b+ a-'.split(' ')
const SEGMENT_MS = 1_200_000
const LIMIT = { limitMs: 180_000 }

interface Stored {
  readonly offset: number
  readonly value: string
}

export async function checkAbortedReads(
  { bootstrap, tag }: Target,
  clients: TransactionClient[],
  readers: CommittedReader[],
  checks: Checks
): Promise<void> {
  const topic = `${tag}-interleaved`
  const settings = { 'cleanup.policy': 'compact', 'segment.ms': String(SEGMENT_MS), 'min.cleanable.dirty.ratio': '0' }
  await createTopics(bootstrap, [topic], 1, settings)
  const producers = new Map<string, TransactionalProducer>()
  for (const [i, name] of ['a', 'b', 'c'].entries()) {
    producers.set(name, await clients[i % clients.length]!.producer(`${topic}-${name}`))
  }
  const sendPlain = (value: string, timeMs: number): Promise<void> =>
    send(patientKafka(bootstrap), topic, [{ key: value, value, timestamp: String(timeMs) }])
  const readAll = async (what: string, committed: string[], last: string): Promise<void> => {
    await sendPlain(last, Date.now())
    const stored = await storedWhen(bootstrap, topic, values => values.includes(last))
    const expected = stored.filter(each => committed.includes(each.value))
    assert.equal(expected.length, committed.length)
    const offset = stored.at(-1)?.offset ?? 0
    for (const reader of readers) {
      const body = (): Promise<void> => readFromEach(reader, topic, expected, { offset, value: last })
      await checks.check(`${reader.name} reads ${what} from every offset`, body, LIMIT)
    }
  }
  const first = await play(producers, topic, 'first')
  await readAll('interleaved transactions', first, 'middle')
  // The timestamp of this record rolls the segment. The cleaner then compacts the old segment, but not the transactions
  // that are written afterwards.
  await sendPlain('roll', Date.now() + 2 * SEGMENT_MS)
  const kept = [...new Map(first.map(value => [value.at(-1), value])).values(), 'middle', 'roll']
  await storedWhen(bootstrap, topic, values => values.every(each => kept.includes(each)))
  await readAll('a compacted topic', [...kept, ...(await play(producers, topic, 'second'))], 'last')
}

async function readFromEach(reader: CommittedReader, topic: string, expected: Stored[], last: Stored): Promise<void> {
  for (let offset = 0; offset <= last.offset; offset++) {
    const values = expected.filter(each => each.offset >= offset).map(each => each.value)
    assert.deepEqual({ offset, values: await reader.read(topic, offset, last.value) }, { offset, values })
  }
}

/** Returns the committed values. Each value ends with its key. */
async function play(producers: Map<string, TransactionalProducer>, topic: string, round: string): Promise<string[]> {
  const committed: string[] = []
  const open = new Map<string, string[]>()
  for (const [i, [name = '', action = '']] of STEPS.entries()) {
    const producer = producers.get(name) as TransactionalProducer
    const values = open.get(name) ?? []
    if (action === '+' || action === '-') {
      await producer.end(action === '+' ? 'commit' : 'abort')
      if (action === '+') committed.push(...values)
      open.delete(name)
      continue
    }
    if (values.length === 0) await producer.begin()
    const value = `${round}-${i}-${name}${action}`
    await producer.send(topic, value, action)
    open.set(name, [...values, value])
  }
  return committed
}

/** Waits until no transaction is open and the leader's values meet a condition. Returns all stored records, including
 *  aborted ones. */
function storedWhen(bootstrap: string, topic: string, isReady: (values: string[]) => boolean): Promise<Stored[]> {
  return until(`the expected records of ${topic}`, 120_000, async () => {
    const stored: Stored[] = []
    for (let fetchOffset = 0; ;) {
      const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }] }]
      // With this version of Fetch, only the leader returns records.
      const responses = await sendToEach(bootstrap, fetch, 10, { topics })
      const found = responses.map(each => each.responses[0]?.partitions[0]).find(each => each?.errorCode === 0)
      if (found === undefined || found.lastStableOffset < found.highWatermark) return undefined
      const { records } = found
      if (!records?.length) return isReady(stored.map(each => each.value)) ? stored : undefined
      for (const at of batchesOf(records)) {
        fetchOffset = lastOffset(records, at) + 1
        if (isControl(records, at)) continue
        for (const { offset, value } of decodeRecords(records, at)) stored.push({ offset, value: String(value) })
      }
    }
  })
}
