// Tests fetch.min.bytes. A fetch waits while fewer bytes are available. It never waits while enough are available, even
// if few of them fit into the response.
import { type Test, test } from 'tap'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'

const KIB = 1024
const MIB = KIB * KIB
const WAIT_MS = 500
const NO_CACHE = 'moldau.tail.cache.bytes=0'

const batchOf = (bytes: number) => {
  const empty = buildBatch({ records: [{ timestamp: 1, key: null, value: Buffer.alloc(bytes) }] })
  const value = Buffer.alloc(2 * bytes - empty.length)
  return buildBatch({ records: [{ timestamp: 1, key: null, value }] })
}

async function fill(world: TestBroker, sizes: readonly number[], index = 0): Promise<void> {
  const client = await world.client()
  for (const size of sizes) {
    const topicData = [{ name: 't', partitionData: [{ index, records: batchOf(size) }] }]
    const { responses } = await client.send(produce, 9, { acks: -1, timeoutMs: 5000, topicData })
    if (responses[0]?.partitionResponses[0]?.errorCode !== 0) throw new Error('a batch was refused')
  }
}

interface Asked {
  readonly minBytes: number
  /** The size limit of each partition. */
  readonly limits: readonly number[]
  /** The fetch offset of the first partition. All other partitions are read from offset 0. */
  readonly from?: number
  readonly maxBytes?: number
}

/** Sends a fetch. Returns whether it waited until its timeout, and how many bytes it got. The clock does not advance
 *  while the broker reads. */
async function ask(world: TestBroker, { minBytes, limits, from = 0, maxBytes = 50 * MIB }: Asked) {
  const partitions = limits.map((partitionMaxBytes, partition) => ({
    partition,
    partitionMaxBytes,
    fetchOffset: partition === 0 ? from : 0
  }))
  const request = { maxWaitMs: WAIT_MS, minBytes, maxBytes, topics: [{ topic: 't', partitions }] }
  let isAnswered = false
  const answered = (await world.client()).send(fetch, 12, request).finally(() => {
    isAnswered = true
  })
  const { partitions: all } = world.broker.services
  await until(() => isAnswered || [...all.all()].some(each => each.consumers.size > 0), 'an answer, or a wait')
  const hasWaited = !isAnswered
  if (hasWaited) world.clock.advance(WAIT_MS)
  const { responses } = await answered
  const bytes = responses[0]?.partitions.reduce((sum, { records }) => sum + (records?.length ?? 0), 0) ?? 0
  return { hasWaited, bytes }
}

async function filled(t: Test, sizes: readonly number[], ...settings: string[]): Promise<TestBroker> {
  const world = await worldOf(t, ...settings)
  await world.create('t', {}, 2)
  await fill(world, sizes)
  return world
}

for (const [where, ...settings] of [['memory'], ['the disk', NO_CACHE]] as [string, ...string[]][]) {
  test(`fetch.min.bytes also counts bytes that no longer fit into the response: read from ${where}`, async t => {
    const world = await filled(t, Array(12).fill(100 * KIB), ...settings)
    const limits = [MIB]
    shows(t, await ask(world, { minBytes: MIB, limits }), { hasWaited: false, bytes: 1000 * KIB })
    shows(t, await ask(world, { minBytes: MIB, limits, from: 1 }), { hasWaited: false, bytes: 1000 * KIB })
    shows(
      t,
      await ask(world, { minBytes: MIB, limits, from: 2 }),
      { hasWaited: true, bytes: 1000 * KIB },
      'fewer bytes than min.bytes'
    )
    shows(t, await ask(world, { minBytes: 1200 * KIB, limits: [2 * MIB] }), { hasWaited: false, bytes: 1200 * KIB })
    shows(t, await ask(world, { minBytes: 1200 * KIB + 1, limits: [2 * MIB] }), { hasWaited: true })
  })

  test(`a batch that is too large for the response still counts for fetch.min.bytes: read from ${where}`, async t => {
    const world = await filled(t, [200, 900 * KIB], ...settings)
    shows(t, await ask(world, { minBytes: 800 * KIB, limits: [850 * KIB] }), { hasWaited: false, bytes: 200 })
  })
}

test('a fetch does not wait if min.bytes are available, even if one read of the log returns fewer bytes', async t => {
  const world = await filled(t, Array(20).fill(900 * KIB), NO_CACHE)
  const answer = await ask(world, { minBytes: 12 * MIB, limits: [32 * MIB] })
  t.notOk(answer.hasWaited)
  t.ok(answer.bytes > 12 * MIB)
  shows(t, await ask(world, { minBytes: 12 * MIB, limits: [32 * MIB], from: 8 }), {
    hasWaited: true,
    bytes: 10800 * KIB
  })
})

test('a fetch waits for min.bytes even if its size limit exceeds the memory that one response may use', async t => {
  const world = await filled(t, [300])
  for (const limit of [MIB, 50 * MIB, 2 ** 31 - 1]) {
    shows(t, await ask(world, { minBytes: MIB, limits: [limit], maxBytes: limit }), { hasWaited: true, bytes: 300 })
  }
})

test('a fetch waits for min.bytes only while its response is below the size limits', async t => {
  const world = await filled(t, Array(5).fill(100 * KIB))
  const minBytes = 2 * MIB
  shows(t, await ask(world, { minBytes, limits: [250 * KIB] }), { hasWaited: false, bytes: 200 * KIB })
  shows(t, await ask(world, { minBytes, limits: [MIB], maxBytes: 300 * KIB }), { hasWaited: false, bytes: 300 * KIB })
  shows(t, await ask(world, { minBytes, limits: [250 * KIB, MIB] }), { hasWaited: true, bytes: 200 * KIB })
  await fill(world, [900 * KIB, 900 * KIB], 1)
  shows(t, await ask(world, { minBytes, limits: [250 * KIB, 2 * MIB] }), { hasWaited: false, bytes: 2000 * KIB })
})

test('a fetch from an older segment does not wait for min.bytes', async t => {
  const world = await worldOf(t)
  await world.create('t', { 'segment.bytes': String(MIB) })
  await fill(world, [600 * KIB, 600 * KIB])
  t.equal(world.logFiles('t').length, 2)
  shows(t, await ask(world, { minBytes: 5 * MIB, limits: [10 * MIB] }), { hasWaited: false })
  shows(t, await ask(world, { minBytes: 5 * MIB, limits: [10 * MIB], from: 1 }), { hasWaited: true })
})
