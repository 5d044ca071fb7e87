// A follower does not continue across offsets whose tombstones or markers its leader has removed.
import { type Test, test } from 'tap'
import { checkCommittedViews } from '../../../clients/simulate/checkers/replicas/committed-views.ts'
import { buildMarker } from '../../../protocol/cluster/marker.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { longOnly, variant } from '../../form.ts'
import { LIMIT_MS, payments, TOPIC } from './fixture.ts'

const COMPACTED = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': 100,
  'segment.ms': 50,
  'min.cleanable.dirty.ratio': 0
}
const PRODUCER = { producerId: 7, producerEpoch: 0 }

/** Each fetch returns one batch, so a copy takes many. */
async function table(t: Test, replicas: number[], minIsr = 1) {
  const cluster = await payments(100_000, { 'log.cleaner.backoff.ms': 100, 'replica.fetch.max.bytes': 1 }, minIsr)
  const { world, ask } = cluster
  t.teardown(() => world.end())
  const leader = () => world.nodes.flatMap(node => node.services?.partitions.locate(TOPIC, null, 0).partition ?? [])[0]!
  const { clock } = world.client('writer')
  const configure = async (settings: Record<string, string | number>) => {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
    await ask(incrementalAlterConfigs, 1, {
      resources: [{ resourceType: ResourceType.TOPIC, resourceName: TOPIC, configs }]
    })
  }
  const write = async (key: string, value: string | null, header = {}) => {
    const record = {
      timestamp: clock.nowMs(),
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value)
    }
    leader().append(buildBatch({ ...header, records: [record] }))
    await world.run(200)
  }
  await cluster.reassign(...replicas)
  await configure(COMPACTED)
  return {
    ...cluster,
    leader,
    configure,
    write,
    abort: () => leader().append(buildMarker({ ...PRODUCER, coordinatorEpoch: 0, commits: false }, clock.nowMs())),
    async compact() {
      for (let count = 0; count < 10; count++) await write(`other ${count % 5}`, 'value')
    },
    /** Returns a function that kills the broker and puts its disk back. */
    snapshot(id: number) {
      const files = world.node(id).disk.snapshot()
      return async () => {
        world.node(id).kill()
        await world.run(2000)
        world.node(id).disk.replaceBy(files)
      }
    },
    async outcome() {
      await world.run(5000)
      return {
        agreeingFollowers: checkCommittedViews(world.nodes),
        copies: world.heard.get('outdated-log-fetched-again') ?? 0,
        oldFiles: world
          .node(2)
          .disk.filesUnder('/')
          .filter(file => file.includes('-stray'))
      }
    }
  }
}

type Table = Awaited<ReturnType<typeof table>>

/** Leaves broker 2 down, on a disk that has a deleted key. */
async function missDeletion({ write, snapshot, compact }: Table): Promise<void> {
  await write('deleted', 'value')
  const restore = snapshot(2)
  await write('deleted', null)
  await compact()
  await restore()
}

async function missAbort({ write, snapshot, compact, abort }: Table): Promise<void> {
  await write('aborted', 'value', { ...PRODUCER, baseSequence: 0, transactional: true })
  const restore = snapshot(2)
  abort()
  // The last batch of a producer stays, and with it its marker.
  await write('later', 'value', { ...PRODUCER, baseSequence: 1, transactional: true })
  abort()
  await compact()
  await restore()
}

const MEANWHILE: Record<string, (cluster: Table) => Promise<unknown>> = {
  'its leader has kept running': async () => {},
  'the topic has stopped being compacted, and the others have restarted': async ({ configure, stop, start }) => {
    await configure({ 'cleanup.policy': 'delete' })
    for (const id of [1, 3]) await stop(id)
    await start(1, 3)
  },
  'its leader sends no log version, like Apache Kafka': async ({ leader }) =>
    Object.defineProperty(leader(), 'logVersion', { value: undefined }),
  'its leader has only copied the compacted log': async ({ world, stop, logOf }) => {
    const { cleaner } = world.node(3).services!.catalog.members[0]!
    await world.until(cleaner.stop(), LIMIT_MS)
    logOf(3).reportUnreadable(new MoldauError('ERR_STORAGE', 'read: EIO'))
    await world.run(3000)
    await stop(1)
  }
}

for (const [index, [what, happen]] of Object.entries(MEANWHILE).entries()) {
  test(`an old disk is copied again once if ${what}`, variant(index + 1, 2), async t => {
    const cluster = await table(t, [1, 2, 3])
    await missDeletion(cluster)
    await happen(cluster)
    await cluster.start(2)
    const agreeingFollowers = cluster.world.nodes.filter(node => node.services !== null).length - 1
    t.strictSame(await cluster.outcome(), { agreeingFollowers, copies: 1, oldFiles: [] })
  })
}

test('an old disk with an open transaction is copied again if the marker is gone', async t => {
  const cluster = await table(t, [1, 2, 3])
  await missAbort(cluster)
  await cluster.start(2)
  t.strictSame(await cluster.outcome(), { agreeingFollowers: 2, copies: 1, oldFiles: [] })
})

test('the checker finds the deleted key if the leader hides its removals', longOnly, async t => {
  const cluster = await table(t, [1, 2, 3])
  await missDeletion(cluster)
  cluster.logOf(1).removals.endOffset = 0
  await cluster.start(2)
  await t.rejects(cluster.outcome(), /key "deleted" is absent on node 1, and visible at offset 6 on node 2/)
})

test('an eligible replica gives up that status before its log, whose files stay during the copy', async t => {
  const cluster = await table(t, [1, 2], 2)
  const { world, registeredAt } = cluster
  await missDeletion(cluster)
  t.strictSame(registeredAt(1).elr, [2])
  void world.node(2).start()
  const hasOldFiles = () =>
    world
      .node(2)
      .disk.filesUnder('/')
      .some(file => file.includes('-stray'))
  t.ok(await world.waitFor(hasOldFiles, LIMIT_MS))
  t.strictSame([registeredAt(2).isr, registeredAt(2).elr], [[1], []])
  t.strictSame(await cluster.outcome(), { agreeingFollowers: 1, copies: 1, oldFiles: [] })
})

test('a replica that was only down continues across compacted offsets', async t => {
  const { write, compact, stop, start, outcome } = await table(t, [1, 2, 3])
  await write('earlier', null)
  await compact()
  await write('deleted', 'value')
  await stop(2)
  await write('deleted', null)
  await compact()
  await start(2)
  t.strictSame(await outcome(), { agreeingFollowers: 2, copies: 0, oldFiles: [] })
})

test('a new replica begins again if its next leader has compacted further than its first', async t => {
  const { world, ask, write, compact, logOf, outcome } = await table(t, [1, 2])
  await world.until(world.node(1).services!.catalog.members[0]!.cleaner.stop(), LIMIT_MS)
  await write('deleted', 'value')
  await compact()
  await write('deleted', null)
  await compact()
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }]
  await ask(alterPartitionReassignments, 0, { timeoutMs: 9000, topics })
  t.ok(await world.waitFor(() => logOf(3)?.logEndOffset > 6, LIMIT_MS))
  world.node(1).kill()
  t.strictSame(await outcome(), { agreeingFollowers: 1, copies: 1, oldFiles: [] })
})

test(
  'after an unclean election, a replica gets back the value that a truncated record had replaced',
  longOnly,
  async t => {
    const { world, configure, write, compact, stop, start, outcome } = await table(t, [1, 2])
    await configure({ 'unclean.leader.election.enable': 'true' })
    await write('key', 'old')
    await write('kept', 'value')
    await stop(2)
    await write('key', 'new')
    await compact()
    await stop(1)
    await start(2)
    await world.run(15_000)
    await start(1)
    t.strictSame(await outcome(), { agreeingFollowers: 1, copies: 1, oldFiles: [] })
  }
)
