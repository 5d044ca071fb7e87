// Batches that cannot be appended at once: which are dropped, their order, and how much one turn does.
import { test } from 'tap'
import { onListOffsets } from '../../../broker/handlers/records/list-offsets.ts'
import { onProduce } from '../../../broker/handlers/records/produce.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { type AppendValid, appendNow } from '../../../broker/partitions/client-appends.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { memoryPool } from '../../../protocol/memory-pool.ts'
import type { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import type { produce } from '../../../protocol/messages/produce.ts'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { validateQuickly } from '../../../storage/log/write/validate.ts'
import { worldOf } from '../broker-fixture.ts'

const { NONE, REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER } = ErrorCode
const TIMEOUT_MS = 1000

function batchOf(bytes: number, draft: Partial<BatchDraft> = {}): Buffer {
  return buildBatch({
    compression: 'gzip',
    records: [{ timestamp: 1, key: null, value: Buffer.alloc(bytes) }],
    ...draft
  })
}
const small = (draft?: Partial<BatchDraft>): Buffer => batchOf(1, draft)
const large = (draft?: Partial<BatchDraft>): Buffer => batchOf(1_100_000, draft)
const numbered = (baseSequence: number) => ({ producerId: 7, producerEpoch: 0, baseSequence })

test('waiting batches', async t => {
  const world = await worldOf(t)
  const { clock } = world
  const { services } = world.broker
  let connectionId = 1000

  async function topic(name: string) {
    await world.create(name)
    return services.partitions.locate(name, null, 0).partition!
  }

  /** Calls the handler directly, so that the test can act before anything asynchronous has happened. */
  function clientOf(name: string) {
    const abort = new AbortController()
    const connection = { isClosing: false }
    const context = { apiVersion: 9, connectionId: connectionId++, connection, signal: abort.signal } as RequestContext
    async function send(batches: Buffer | Buffer[], { acks = 1, timeoutMs = TIMEOUT_MS } = {}) {
      const partitionData = [batches].flat().map(records => ({ index: 0, records, copies: [] }))
      const request = {
        transactionalId: 'id',
        acks,
        timeoutMs,
        topicData: [{ name, topicId: '', partitionData }],
        stamps: []
      }
      const response = (await onProduce.handle(request, context, services)) as ResponseOf<typeof produce> | null
      return response?.responses[0]?.partitionResponses.at(-1)?.errorCode
    }
    function leave(waitedMs = TIMEOUT_MS): void {
      Object.assign(context, { arrivedMs: clock.monotonicMs() - waitedMs })
      connection.isClosing = true
      abort.abort()
    }
    return { context, send, leave, shutDown: () => abort.abort() }
  }

  await t.test('are dropped when their client leaves, but not in a graceful shutdown', async t => {
    const partition = await topic('left')
    const leaving = clientOf('left')
    const staying = clientOf('left')
    const sent = [leaving.send(large()), leaving.send(small()), staying.send(large())]
    leaving.leave()
    staying.shutDown()
    t.strictSame(await Promise.all(sent), [REQUEST_TIMED_OUT, REQUEST_TIMED_OUT, NONE])
    t.equal(partition.logEndOffset, 1)
    const topics = [{ name: 'left', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0 }] }]
    const request = {
      replicaId: -1,
      isolationLevel: 0,
      timeoutMs: 0,
      shareGroupId: '',
      includeLastErrors: false,
      timeRange: [],
      topics
    }
    const found = (await onListOffsets.handle(request, leaving.context, services)) as ResponseOf<typeof listOffsets>
    t.equal(found.topics[0]?.partitions[0]?.errorCode, REQUEST_TIMED_OUT, 'a lookup by time is dropped too')
  })

  await t.test('are stored if their client closes right after sending, and count against its quota', async t => {
    await topic('closed')
    const client = clientOf('closed')
    const resume = t.captureFn((work: () => unknown) => work())
    Object.assign(client.context, { meter: { resume } })
    const sent = [client.send(large()), client.send(small())]
    client.leave(0)
    t.strictSame(await Promise.all(sent), [NONE, NONE])
    t.equal(resume.calls.length, 2)
  })

  await t.test('with acks=0 are stored after the timeout and the end of the connection', async t => {
    const partition = await topic('unanswered')
    const client = clientOf('unanswered')
    const sent = [large(), Array.from({ length: 300 }, () => small())].map(each => client.send(each, { acks: 0 }))
    client.leave()
    clock.advance(2 * TIMEOUT_MS)
    await Promise.all(sent)
    t.equal(partition.logEndOffset, 301)
  })

  await t.test('free their memory at the timeout, and so do the later ones of the connection', async t => {
    const partition = await topic('expired')
    const client = clientOf('expired')
    const patient = { timeoutMs: 60_000 }
    const heldBytes = (): number => memoryPool.sizeInBytes - memoryPool.idleBytes
    const before = heldBytes()
    const sent = [
      clientOf('expired').send(large(), patient),
      client.send(batchOf(100_000, { compression: 'none' })),
      client.send(small(), patient)
    ]
    t.ok(heldBytes() > before)
    clock.advance(2 * TIMEOUT_MS)
    t.equal(heldBytes(), before)
    t.strictSame(await Promise.all(sent), [NONE, REQUEST_TIMED_OUT, REQUEST_TIMED_OUT])
    t.equal(partition.logEndOffset, 1)
  })

  await t.test('are not begun just before their timeout', async t => {
    await topic('late')
    const sent = [clientOf('late').send(large()), clientOf('late').send(large())]
    clock.advance(0.95 * TIMEOUT_MS)
    t.strictSame(await Promise.all(sent), [NONE, REQUEST_TIMED_OUT])
  })

  await t.test('that were dropped are neither overtaken nor the cause of a sequence error', async t => {
    await topic('ordered')
    const drop = (sequence: number) => {
      const client = clientOf('ordered')
      const sent = client.send(large(numbered(sequence)))
      client.leave()
      return sent
    }
    const send = (...sequences: number[]) =>
      Promise.all(sequences.map(each => clientOf('ordered').send(small(numbered(each)))))
    await drop(0)
    t.strictSame(await send(1, 0, 2, 1, 2), [NOT_ENOUGH_REPLICAS, NONE, NOT_ENOUGH_REPLICAS, NONE, NONE])
    await drop(2)
    t.strictSame(await send(3), [NONE], 'a dropped duplicate is not awaited')
    clock.advance(30_000)
    t.strictSame(await send(9), [OUT_OF_ORDER_SEQUENCE_NUMBER])
  })

  await t.test('are dropped if their client leaves during the verification of their transaction', async t => {
    const partition = await topic('verified')
    const client = clientOf('verified')
    services.verification.verify = (_partition, _writer, _sequence, done) => {
      client.leave()
      done(NONE)
    }
    t.equal(await client.send(small({ ...numbered(0), transactional: true })), REQUEST_TIMED_OUT)
    t.equal(partition.logEndOffset, 0)
  })

  await t.test('of a wide request take several turns, and stay ahead of the next request', async t => {
    const partition = await topic('wide')
    const client = clientOf('wide')
    const batches = Array.from({ length: 300 }, (_, index) => small(numbered(index)))
    const sent = [client.send(batches), client.send(small(numbered(300)))]
    t.equal(partition.logEndOffset, 256)
    t.strictSame(await Promise.all(sent), [NONE, NONE])
  })

  await t.test('share the time for compression in a turn, which plain batches do not need', async t => {
    const partition = await topic('compressed')
    const plain = await topic('plain')
    const append: AppendValid = (...args) => {
      clock.ms += 6
      return appendNow(...args)
    }
    const sent = { partition, clock, append, sender: null, check: null }
    const { appends } = services.partitions
    const results = Array.from({ length: 5 }, () => appends.append({ ...sent, records: small() }))
    results.push(appends.append({ ...sent, partition: plain, records: small({ compression: 'none' }) }))
    t.strictSame([partition.logEndOffset, plain.logEndOffset], [2, 1])
    await new Promise<void>(resolve => clock.endOfTurn(resolve))
    t.equal(partition.logEndOffset, 4)
    await Promise.all(results)
    t.equal(partition.logEndOffset, 5)
    const config = { ...partition.log.config, compressionType: 'lz4' } as const
    t.equal(validateQuickly(batchOf(500_000), config, 1), 'long-work', 'recompression goes by the decompressed size')
  })
})
