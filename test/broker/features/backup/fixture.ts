// Clusters in this process whose store is a directory, with rounds every few milliseconds.
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { entryOf } from '../../../../broker/features/backup/stored/folders.ts'
import { idsSkippedAt } from '../../../../broker/features/schemas/registry/routes/registration.ts'
import type { Services } from '../../../../broker/handlers/base/services.ts'
import { connect } from '../../../../clients/connection.ts'
import { type RunningCluster, startCluster } from '../../../../clients/launch/in-process/cluster.ts'
import { parseAddresses } from '../../../../clients/operations/requests/addresses.ts'
import { alterSettings, type Resource, settingsOf } from '../../../../clients/operations/requests/configs.ts'
import { committedOffsets } from '../../../../clients/operations/requests/groups.ts'
import { readSpans } from '../../../../clients/operations/requests/reader.ts'
import { Remote, ResponseError } from '../../../../clients/operations/requests/remote.ts'
import { END, offsetsAt, START } from '../../../../clients/operations/requests/topics.ts'
import { storeJob } from '../../../../clients/operations/store/jobs.ts'
import { previewRestore, restore, restoreTopic } from '../../../../clients/operations/store/restore.ts'
import { createEach, whenKnown } from '../../../../clients/operations/topics.ts'
import type { RestoreOptions, RestoreReport, TopicRestoreReport } from '../../../../protocol/calls/store.ts'
import { INTERNAL_TOPICS } from '../../../../protocol/constants.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { temporaryDirectory } from '../../../harness/directories.ts'
import { TestProducer } from '../../../harness/producer.ts'
import { until } from '../../../harness/waiting.ts'

type Settings = Readonly<Record<string, string | number | boolean>>

export const TIERED = { 'remote.storage.enable': 'true' }
export const COMPACTED = { 'cleanup.policy': 'compact' }

export const QUICK = {
  'moldau.remote.backup.interval.ms': '40',
  'moldau.remote.upload.max.age.ms': '1',
  'remote.log.manager.task.interval.ms': '20',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

/** As with the defaults, small tails are only in the packs of the snapshots, and a snapshot is taken when the test asks. */
export const IN_PACKS = { 'moldau.remote.upload.max.age.ms': '3600000', 'moldau.remote.backup.interval.ms': '3600000' }

export class Bucket {
  readonly directory = temporaryDirectory()
  readonly url = pathToFileURL(this.directory).href

  /** Sorted. */
  keys(prefix = ''): string[] {
    const below = (folder: string): string[] => {
      try {
        const entries = readdirSync(join(this.directory, folder), { withFileTypes: true })
        const visible = entries.filter(each => /^[\w-][\w.-]*$/.test(each.name))
        return visible.flatMap(each => (each.isDirectory() ? below(`${folder}${each.name}/`) : folder + each.name))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
        throw error
      }
    }
    return below('')
      .filter(key => key.startsWith(prefix))
      .sort()
  }

  /** The versions of a series in backup/, the newest first. */
  newest(series: string): string[] {
    return this.keys(`backup/${series}`).sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))
  }

  keysWith(text: string): string[] {
    return this.keys().filter(key => /\.(log|pack)$/.test(key) && readIfThere(this.path(key))?.includes(text))
  }

  path(key: string): string {
    return join(this.directory, key)
  }

  flipBit(key: string): void {
    const bytes = readFileSync(this.path(key))
    bytes[Math.min(40, statSync(this.path(key)).size - 1)]! ^= 1
    writeFileSync(this.path(key), bytes)
  }

  /** Without the objects that come and go even in an idle cluster. A request of a killed broker may still take effect. */
  lasting(): string[] {
    return this.keys().filter(key => !/^(backup\/alive|probes|owners\/at\.)/.test(key))
  }

  /** Of the lasting objects below `prefixes`. */
  copy(prefixes = ['']): Bucket {
    const copy = new Bucket()
    for (const key of this.lasting().filter(key => prefixes.some(each => key.startsWith(each))))
      cpSync(this.path(key), copy.path(key))
    return copy
  }
}

function readIfThere(path: string): Buffer | null {
  try {
    return readFileSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
}

export class Site {
  readonly cluster: RunningCluster
  readonly remote: Remote

  static async start(t: Test, bucket: Pick<Bucket, 'url'> | null, settings: Settings = {}, brokers = 1): Promise<Site> {
    const store = bucket && { 'moldau.remote.store': bucket.url }
    const cluster = await startCluster({ brokers, settings: { ...QUICK, ...store, ...settings } })
    const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test') })
    t.teardown(async () => {
      remote.close()
      await cluster.stop()
    })
    return new Site(cluster, remote)
  }

  private constructor(cluster: RunningCluster, remote: Remote) {
    this.cluster = cluster
    this.remote = remote
  }

  get all(): Services[] {
    return this.cluster.nodes.flatMap(each => (each.state === 'running' ? (each.broker?.services ?? []) : []))
  }

  get services(): Services {
    return this.all[0]!
  }

  idOf(topic: string): string {
    return this.services.metadata.image.topicsByName.get(topic)!.topicId
  }

  /** The entry of partition 0. */
  copyOf(topic: string) {
    return entryOf(this.services.metadata.image, 'compacted', { topicId: this.idOf(topic), partition: 0 })
  }

  async create(name: string, own: Readonly<Record<string, string>> = {}, partitions = 1): Promise<void> {
    const settings = Object.entries(own).map(([name, value]) => ({ name, value }))
    const [created] = await createEach(this.remote, [{ name, partitions, settings }])
    if (created?.error) throw created.error
    await whenKnown(this.remote, name)
  }

  async set(resource: Resource, settings: Readonly<Record<string, string>>): Promise<void> {
    await alterSettings(
      this.remote,
      resource,
      Object.entries(settings).map(([name, value]) => ({ name, value })),
      []
    )
  }

  async setting(resource: Resource, name: string): Promise<string | null | undefined> {
    return (await settingsOf(this.remote, [resource], [name]))[0]?.[0]?.value
  }

  /** Writes `key=value`, or `key` for a tombstone, to partition 0 in one batch. */
  write(topic: string, ...texts: string[]): Promise<void> {
    const records = texts
      .map(text => text.split('='))
      .map(([key, value = null]) => ({ key: key!, value, partition: 0 }))
    return this.cluster.produce(topic, records)
  }

  /** Writes and waits for the upload, so that each batch becomes a segment. */
  async writeSegments(topic: string, ...batches: string[][]): Promise<void> {
    for (const batch of batches) {
      await this.write(topic, ...batch)
      await this.uploaded()
    }
  }

  /** For a cluster of one broker. Its `write` takes `key=value`. */
  async transactional(t: Test, id: string) {
    const [{ host, port }] = parseAddresses(this.cluster.bootstrap, 'test') as [{ host: string; port: number }]
    const client = await connect(host, port)
    t.teardown(() => client.close())
    const producer = new TestProducer(client, id, 2)
    await producer.init()
    const write = async (topic: string, text: string): Promise<void> => {
      const [key, value] = text.split('=').map(each => Buffer.from(each))
      const batch = producer.batchOf(topic, [{ timestamp: Date.now(), key: key!, value: value! }])
      const code = await producer.produceBatch(topic, batch, { timeoutMs: 30_000 })
      if (code !== 'NONE') throw new Error(`Produce: ${code}`)
    }
    return { producer, write }
  }

  async commit(groupId: string, name: string, committedOffset: number): Promise<void> {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: 'note' }] }]
    const codeOf = (response: { topics: readonly { partitions: readonly { errorCode: number }[] }[] }) =>
      response.topics[0]!.partitions[0]!.errorCode
    await this.remote.persist(async () => {
      const code = codeOf(
        await this.remote.toCoordinator(groupId, offsetCommit, { groupId, topics }, codeOf, { upTo: 9 })
      )
      if (code !== 0) throw new ResponseError(code, groupId)
    })
  }

  get skippedSchemaIds(): number {
    return idsSkippedAt(this.services.config.get('moldau.schema.registry.failover.ms'))
  }

  /** Registers a primitive Avro type, and returns its id. */
  async register(type: string): Promise<number> {
    const body = JSON.stringify({ schema: `"${type}"` })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    const response = await fetch(`${this.cluster.schemaRegistry}/subjects/${type}-value/versions`, request)
    return ((await response.json()) as { id: number }).id
  }

  async offsets(groupId: string): Promise<string[]> {
    return (await committedOffsets(this.remote, groupId)).map(each => `${each.topic} ${each.offset}`).sort()
  }

  read(topic: string, partition = 0): Promise<string[]> {
    return committedRecords(this.remote, topic, partition)
  }

  /** Resolves when the store has all stable records of the tiered and the compacted topics. */
  async uploaded(): Promise<void> {
    const isUploaded = ({ partitions, metadata }: Services): boolean =>
      [...partitions.all()].every(({ isLeader, log, topicId, topicPartition, lastStableOffset }) => {
        const kind = log.config.tiering ? 'tiered' : log.config.compacts ? 'compacted' : null
        if (!isLeader || kind === null || INTERNAL_TOPICS.has(topicPartition.topic)) return true
        const { startOffset, endOffset } = entryOf(metadata.image, kind, { topicId, ...topicPartition })
        return endOffset >= lastStableOffset && startOffset >= log.logStartOffset
      })
    await until(() => this.all.every(isUploaded), 'the uploads')
  }

  /** Resolves when the store has everything that was done before the call. */
  async backedUp(): Promise<void> {
    await this.uploaded()
    await Promise.all(this.all.map(each => each.tiering.state.catchUp()))
    const nowMs = Date.now()
    await until(() => this.all.every(each => each.backup.status!.succeededMs > nowMs), 'a backup')
  }

  /** Resolves with the time of the snapshot, when the clock has passed it. */
  async snapshot(isFull = false): Promise<number> {
    const { takenMs } = await storeJob(this.remote, { action: 'backup', isFull })
    await until(() => Date.now() > takenMs, 'the next millisecond')
    return takenMs
  }

  restoreTopic(topic: string, as: string, atMs?: number): Promise<TopicRestoreReport> {
    return restoreTopic(this.remote, { topic, as, atMs, acceptsLosses: false, keepsExpired: false })
  }

  /** As if the machines were gone. */
  async lose(): Promise<void> {
    await Promise.all(this.cluster.nodes.map(each => each.kill()))
  }

  async preview(from: Pick<Bucket, 'url'>, options: Partial<RestoreOptions> = {}): Promise<RestoreReport> {
    return (await previewRestore(this.remote, optionsOf(from, options))) as RestoreReport
  }

  async restore(from: Pick<Bucket, 'url'>, options: Partial<RestoreOptions> = {}): Promise<RestoreReport> {
    return (await restore(this.remote, optionsOf(from, options))) as RestoreReport
  }
}

export function optionsOf({ url }: Pick<Bucket, 'url'>, options: Partial<RestoreOptions> = {}): RestoreOptions {
  return { from: url, takesOver: true, acceptsLosses: false, keepsExpired: false, ...options }
}

/** `topic kind start-end` for each partition. */
export function coverageOf({ topics }: RestoreReport): string[] {
  return topics.flatMap(({ name, source, partitions }) =>
    partitions.map(each => `${name} ${source} ${each.startOffset}-${each.endOffset}`)
  )
}

/** The committed records, as `offset key=value`. Waits until no transaction is open. */
export async function committedRecords(remote: Remote, topic: string, partition: number): Promise<string[]> {
  const at = async (timestamp: number, isolation?: 'read_committed') =>
    (await offsetsAt(remote, [{ topic, partition, timestamp }], isolation))[0]!.offset
  const from = await at(START)
  const to = await at(END)
  await until(async () => (await at(END, 'read_committed')) >= to, `${topic} has no open transaction`)
  const texts: string[] = []
  for await (const { records } of readSpans(remote, [{ topic, partition, from, to }], {
    isolation: 'read_committed'
  }))
    for (const { offset, key, value } of records) texts.push(`${offset} ${key}${value === null ? '' : `=${value}`}`)
  return texts
}
