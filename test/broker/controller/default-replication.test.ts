// Simulated clusters whose settings say nothing about replicas.

import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { ReplicationThrottle } from '../../../broker/quotas/replication.ts'
import { connect } from '../../../clients/connection.ts'
import { BROKER_PORT, layoutOf } from '../../../clients/simulate/world/layout.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { INTERNAL_TOPICS, ResourceType } from '../../../protocol/constants.ts'
import { errorName } from '../../../protocol/errors.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { MIN_ISR } from '../../../replication/metadata/min-isr.ts'
import { hasReplicationGoals } from '../../../replication/metadata/replication-goals.ts'

const LIMIT_MS = 120_000
const CONTROLLER = 4
const SPARE = 5
const settings = {
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 2
}

/** The brokers 1 to 3, a dedicated controller, and a spare broker. */
class Site {
  readonly world: SimulatedCluster
  readonly #client: ReturnType<SimulatedCluster['client']>

  constructor(t: Test) {
    const plain = layoutOf({ brokers: 5 })
    const nodes = plain.nodes.map(each => ({
      ...each,
      isBroker: each.id !== CONTROLLER,
      isController: each.id === CONTROLLER
    }))
    this.world = new SimulatedCluster({ seed: 1, settings, layout: { ...plain, nodes, firstVoters: [CONTROLLER] } })
    this.#client = this.world.client('client')
    t.teardown(() => this.world.end())
  }

  get services() {
    return this.world.node(1).services!
  }

  get partitions() {
    return [...this.services.metadata.image.topicsByName.values()].flatMap(each => each.partitions)
  }

  done<T>(work: Promise<T>): Promise<T> {
    return this.world.until(work, LIMIT_MS)
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    assert(await this.world.waitFor(holds, LIMIT_MS), `never happened: ${what}`)
  }

  async start(...ids: number[]): Promise<void> {
    await this.done(Promise.all(ids.map(id => this.world.node(id).start())))
  }

  async restart(id: number, own: Record<string, string>): Promise<void> {
    const node = this.world.node(id)
    await this.stop(id)
    node.plan = { ...node.plan, settings: own }
    await this.start(id)
    await this.world.run(5000)
  }

  async stop(...ids: number[]): Promise<void> {
    for (const id of ids) await this.done(this.world.node(id).stop())
    await this.world.run(1000)
  }

  async send<A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    const connection = await this.done(connect(this.world.node(1).host, BROKER_PORT, this.#client))
    const response: ResponseOf<A> = await this.done(connection.send(api, version, request))
    connection.destroy()
    return response
  }

  /** Returns the name of the error. */
  async write(bytes = 100): Promise<string> {
    const records = buildBatch({
      records: [{ timestamp: this.#client.clock.nowMs(), key: null, value: Buffer.alloc(bytes) }]
    })
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
    const { responses } = await this.send(produce, 9, { acks: -1, timeoutMs: 5000, topicData })
    return errorName(responses[0]!.partitionResponses[0]!.errorCode)
  }

  async shown(resourceType: number, resourceName: string, key: string): Promise<string | null | undefined> {
    const resources = [{ resourceType, resourceName, configurationKeys: [key] }]
    return (await this.send(describeConfigs, 4, { resources })).results[0]?.configs[0]?.value
  }

  async set(name: string, value: string): Promise<void> {
    const resource = { resourceType: ResourceType.BROKER, resourceName: '' }
    await this.send(incrementalAlterConfigs, 1, {
      resources: [{ ...resource, configs: [{ name, value, configOperation: 0 }] }]
    })
    await this.world.run(1000)
  }

  whenInSync(count: number): Promise<void> {
    return this.until(`${count} replicas`, () =>
      this.partitions.every(({ isr, addingReplicas }) => isr.length === count && addingReplicas.length === 0)
    )
  }
}

/** Broker 1 has all topics, and leads them. */
async function alone(t: Test): Promise<Site> {
  const site = new Site(t)
  await site.start(CONTROLLER, 1)
  await site.done(site.services.channel.autoCreate(['orders', ...INTERNAL_TOPICS]))
  await site.world.run(1000)
  return site
}

async function grown(t: Test): Promise<Site> {
  const site = await alone(t)
  await site.start(2, 3)
  await site.whenInSync(3)
  return site
}

test('topics of the first broker get their replicas as the others start, and then need two of them', async t => {
  const site = await alone(t)
  const minimums = async () => {
    const values = []
    for (const name of ['orders', ...INTERNAL_TOPICS]) values.push(await site.shown(ResourceType.TOPIC, name, MIN_ISR))
    return [...values, await site.shown(ResourceType.BROKER, '1', 'default.replication.factor')]
  }
  t.equal(await site.write(), 'NONE')
  t.strictSame(await minimums(), ['1', '1', '1', '1', '1'])
  await site.start(2)
  await site.whenInSync(2)
  t.strictSame(await minimums(), ['1', '1', '1', '1', '2'])
  await site.stop(2)
  t.equal(await site.write(), 'NONE', 'one of two replicas is enough')
  await site.start(2, 3)
  await site.whenInSync(3)
  t.strictSame(await minimums(), ['2', '2', '2', '2', '3'])
  await site.until('the goals are removed', () => !hasReplicationGoals(site.services.metadata.image))
  await site.stop(2)
  t.equal(await site.write(), 'NONE')
  await site.stop(3)
  t.equal(await site.write(), 'NOT_ENOUGH_REPLICAS')
  await site.set(MIN_ISR, '1')
  t.equal(await site.write(), 'NONE', 'an operator can choose 1')
})

test('machines that were tried one after the other stop no topic, old or new', async t => {
  const site = new Site(t)
  await site.start(CONTROLLER, 1)
  await site.done(site.services.channel.autoCreate(['orders']))
  for (const id of [2, 3]) {
    await site.start(id)
    await site.whenInSync(2)
    await site.stop(id)
  }
  t.equal(await site.write(), 'NONE')
  const later = ['later', ...INTERNAL_TOPICS]
  await site.done(site.services.channel.autoCreate(later))
  await site.world.run(1000)
  for (const name of later) t.equal(await site.shown(ResourceType.TOPIC, name, MIN_ISR), '1', name)
  await site.start(2, 3)
  await site.whenInSync(3)
})

test('the copies are throttled, and wait for room', async t => {
  const site = await alone(t)
  const orders = () => site.services.metadata.image.topicsByName.get('orders')!.partitions[0]!
  await site.write(500_000)
  await site.stop(1)
  await site.start(2)
  site.world.node(2).disk.fill(400_000)
  await site.world.run(2000)
  await site.start(1)
  await site.world.run(10_000)
  t.strictSame(orders().replicas, [1])
  // Only after the small topics, because a broker gets further copies once it has caught up.
  await site.set('moldau.balance.rate', '0')
  site.world.node(2).disk.makeRoom()
  await site.world.run(10_000)
  t.strictSame([orders().replicas, orders().isr], [[1, 2], [1]])
  t.equal(await site.write(), 'NONE')
  await site.set('moldau.balance.rate', '1000000')
  await site.whenInSync(2)
})

test('a leader does not commit without an eligible leader replica when the default ends', async t => {
  const site = await grown(t)
  await site.start(SPARE)
  for (const id of [1, 2, 3]) {
    await site.restart(id, { [MIN_ISR]: '1' })
    await site.whenInSync(3)
  }
  t.equal(site.world.heard.get('settings'), 3, 'each is warned, because the spare broker lacks the setting')
  t.equal(await site.shown(ResourceType.TOPIC, 'orders', MIN_ISR), '2')
  await site.stop(2, 3)
  await site.restart(SPARE, { [MIN_ISR]: '1' })
  t.equal(site.world.heard.get('settings'), 3, 'the last one is not')
  t.equal(await site.shown(ResourceType.TOPIC, 'orders', MIN_ISR), '1')
  t.equal(await site.write(), 'NOT_ENOUGH_REPLICAS')
  await site.start(2)
  await site.whenInSync(2)
  await site.stop(2)
  t.equal(await site.write(), 'NONE')
  await site.restart(SPARE, {})
  t.equal(await site.write(), 'NOT_ENOUGH_REPLICAS', 'the default returns without a change of the partition')
})

test("a higher min.insync.replicas in one node's settings takes effect at its next start", async t => {
  const site = await grown(t)
  await site.stop(3)
  const node = site.world.node(3)
  node.plan = { ...node.plan, settings: { [MIN_ISR]: '3' } }
  await site.start(3)
  await site.whenInSync(3)
  await site.stop(2)
  t.equal(await site.write(), 'NOT_ENOUGH_REPLICAS')
  t.equal(site.world.heard.get('settings'), undefined, 'no warning says that it has no effect')
})

test('without a command, listed partitions have the default throttle', async t => {
  const rateWith = (more: Record<string, string>) => {
    const { config } = loadConfig({})
    config.applyDynamic(new Map(), new Map(Object.entries({ 'moldau.balance.partitions': 'orders:0', ...more })))
    const partitions = [{ isr: [1], addingReplicas: [2] }]
    const image = { topicsByName: new Map([['orders', { partitions }]]) }
    const metadata = { image, onChange: () => {} } as unknown as MetadataCache
    const throttle = new ReplicationThrottle('leader', {
      nodeId: 1,
      config,
      metadata,
      clock: new Site(t).world.client('clock').clock
    })
    return throttle.limitOf({ topic: 'orders', partition: 0 }, 2)?.perSecond
  }
  t.equal(rateWith({}), 50 * 1024 ** 2)
  t.equal(rateWith({ 'moldau.balance.rate': '7' }), 7)
  t.equal(rateWith({ 'moldau.balance.run': 'with --throttle off' }), undefined)
})
