// Two clusters in this process, and a mirror named `m` from one to the other, with rounds every few milliseconds.
import type { Test } from 'tap'
import { promote } from '../../../../clients/operations/mirror/promotion.ts'
import { askAny, mirrorCluster } from '../../../../clients/operations/mirror/requests.ts'
import { differenceText, verifyMirror } from '../../../../clients/operations/mirror/verify.ts'
import { parseAddresses } from '../../../../clients/operations/requests/addresses.ts'
import type { MirrorReport, PartitionReport } from '../../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS, type MirrorSettings } from '../../../../protocol/calls/mirror-description.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../../protocol/messages/delete-topics.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { until } from '../../../harness/waiting.ts'
import { Site } from '../backup/fixture.ts'
import { Relay } from './relay.ts'

export { Site }

type Settings = Readonly<Record<string, string | number | boolean>>

const QUICK = { 'moldau.mirror.refresh.interval.ms': 20 }

export const WITH_ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}

export class Pair {
  readonly source: Site
  readonly target: Site
  #relay: Relay | null = null

  static async start(
    t: Test,
    o: { source?: Settings; target?: Settings; brokers?: number; sourceBrokers?: number } = {}
  ): Promise<Pair> {
    const target = await Site.start(t, null, { ...QUICK, ...o.target }, o.brokers)
    return new Pair(await Site.start(t, null, { ...QUICK, ...o.source }, o.sourceBrokers), target)
  }

  /** The source has the topic `orders`, and the mirror reaches it through the relay. */
  static async relayed(t: Test, target: Settings = {}): Promise<{ pair: Pair; relay: Relay }> {
    const pair = await Pair.start(t, { target })
    const relay = await Relay.start(parseAddresses(pair.source.cluster.bootstrap, 'test')[0]!.port)
    t.teardown(() => relay.close())
    pair.#relay = relay
    await pair.source.create('orders')
    return { pair, relay }
  }

  constructor(source: Site, target: Site) {
    this.source = source
    this.target = target
  }

  create(settings: Partial<MirrorSettings> = {}, properties = {}, name = 'm') {
    const from = this.#relay ? [this.#relay.address] : parseAddresses(this.source.cluster.bootstrap, 'test')
    const all = { ...DEFAULT_MIRROR_SETTINGS, from, topics: '*', ...settings }
    return askAny(this.target.remote, { action: 'create', name, settings: all, properties, validateOnly: false })
  }

  async update(settings: Partial<MirrorSettings>): Promise<void> {
    await askAny(this.target.remote, { action: 'update', name: 'm', settings, properties: null })
  }

  promote(isForced = false, topics?: string[]) {
    return promote(mirrorCluster(this.target.remote), 'm', { isForced, topics, quietForMs: 1, timeoutMs: 60_000 })
  }

  async differences(isQuick = false): Promise<string[]> {
    const { differences, unchecked } = await verifyMirror(this.target.remote, 'm', { isQuick })
    return [...differences.map(differenceText), ...unchecked]
  }

  /** Of a target with one broker, after it has asked the source again. */
  async refreshed(): Promise<MirrorReport> {
    return (await askAny(this.target.remote, { action: 'refresh', name: 'm' })).mirrors[0]!
  }

  partition(topic: string, index = 0): PartitionReport | undefined {
    const all = this.target.all.flatMap(each => each.mirrors.reports()).flatMap(each => each.partitions)
    return all.find(each => each.topic === topic && each.partition === index)
  }

  async copied(topic: string, endOffset: number, index = 0): Promise<void> {
    await until(() => this.partition(topic, index)?.endOffset === endOffset, `${topic} is copied up to ${endOffset}`)
  }

  async stopped(topic: string): Promise<PartitionReport> {
    await until(() => this.partition(topic)?.state === 'stopped', `${topic} has stopped`)
    return this.partition(topic)!
  }
}

export async function deleteBefore({ remote }: Site, name: string, offset: number): Promise<number> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, offset }] }]
  return (await remote.any(deleteRecords, { topics, timeoutMs: 30_000 })).topics[0]!.partitions[0]!.errorCode
}

export async function deleteTopic({ remote }: Site, name: string): Promise<void> {
  await remote.any(deleteTopics, { topics: [{ name }], timeoutMs: 30_000 })
}

export function leaderOf(site: Site, topic: string) {
  return site.all.map(each => each.partitions.locate(topic, null, 0).partition).find(each => each !== null)!
}

/** Appends at any offset, as if compaction had removed what is before it. */
export function writeAt(site: Site, topic: string, baseOffset: number, key: string): void {
  const partition = leaderOf(site, topic)
  const records = [{ timestamp: Date.now(), key: Buffer.from(key), value: Buffer.from('v') }]
  partition.appendWithOffsets(buildBatch({ baseOffset, partitionLeaderEpoch: partition.leaderEpoch, records }))
}
