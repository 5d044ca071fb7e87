// Finds the harm that a redrive can do. Its records are appended to their topics, so every other group processes them
// again, and they follow the newer records of their keys.
import { hash } from 'node:crypto'
import { listed } from '../../protocol/listing.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { Offset, TopicPartition } from '../../protocol/types.ts'
import { plural } from './quantities.ts'
import { ORDER } from './queue-settings.ts'
import type { Bounds } from './ranges.ts'
import type { Recovered } from './redrive-originals.ts'
import { isAllowedOnCluster } from './requests/cluster-permissions.ts'
import { isCompacted, ofGroup, settingsOf } from './requests/configs.ts'
import { unlessDenied } from './requests/denied.ts'
import type { GroupInfo } from './requests/group-types.ts'
import { listedGroups } from './requests/groups.ts'
import { boundsOf } from './requests/places.ts'
import { readSpans } from './requests/reader.ts'
import type { Remote } from './requests/remote.ts'
import { keyOf } from './requests/topics.ts'

export interface Risks {
  /** One sentence each. Empty if the redrive needs no confirmation. */
  readonly sentences: string[]
  /** The topics that other groups are known to read. */
  readonly sharedTopics: ReadonlySet<string>
}

/** The last record that the redrive would send for a key. */
interface LastSent {
  readonly letterId: string
  /** Null if the original has been deleted, as compaction does once the key has a newer record. */
  readonly offset: Offset | null
  readonly valueHash: string | null
}

interface TargetTopic {
  /** Why the order of a key's records matters. Null if it does not. */
  readonly orderReason: string | null
  /** The ids of the dead letters that would follow a newer record of their key. */
  readonly outdated: string[]
}

/** Limits the memory. A larger redrive reads its partitions once for each such number of records. */
const REMEMBERED_MAX = 100_000

const hashOf = (bytes: Buffer): string => hash('sha256', bytes, 'base64')
const valueHashOf = ({ value }: LogRecord): string | null => value && hashOf(value)

/** Gets the records of a dry run in the order in which they would be sent. */
export class RiskFinder {
  readonly #remote: Remote
  readonly #info: GroupInfo
  readonly #signal: AbortSignal | undefined
  readonly #topics = new Map<string, TargetTopic>()
  readonly #partitions = new Map<string, TopicPartition & { readonly keys: Map<string, LastSent> }>()
  #added = 0

  constructor(remote: Remote, info: GroupInfo, signal: AbortSignal | undefined) {
    this.#remote = remote
    this.#info = info
    this.#signal = signal
  }

  async add(letterId: string, { letter, content, isCopy }: Recovered): Promise<void> {
    if (content === null) return
    const { topic, partition } = letter
    if (!this.#topics.has(topic)) this.#topics.set(topic, { orderReason: await this.#orderReason(topic), outdated: [] })
    if (content.key === null || this.#topics.get(topic)!.orderReason === null) return
    if (!this.#partitions.has(keyOf(letter))) this.#partitions.set(keyOf(letter), { topic, partition, keys: new Map() })
    const sent = { letterId, offset: isCopy ? null : letter.offset, valueHash: valueHashOf(content) }
    this.#partitions.get(keyOf(letter))!.keys.set(hashOf(content.key), sent)
    if (++this.#added % REMEMBERED_MAX === 0) await this.#findOutdated()
  }

  async risks(): Promise<Risks> {
    const sharedTopics = new Set<string>()
    const sentences: string[] = []
    if (this.#topics.size === 0) return { sentences, sharedTopics }
    await this.#findOutdated()
    const others = (await listedGroups(this.#remote)).filter(each => each.group !== this.#info.group)
    for (const [topic, { orderReason, outdated }] of this.#topics) {
      const readers = others.filter(each => [...each.committed, ...each.assigned].some(at => at.topic === topic))
      if (readers.length > 0) {
        sharedTopics.add(topic)
        const names = listed(readers, 20, each => each.group)
        sentences.push(`Other groups read ${topic}, and would process these records again: ${names}.`)
      }
      if (outdated.length > 0) {
        const what = `${plural(outdated.length, 'record')} may replace a newer value of the same key`
        sentences.push(`${orderReason}, and ${what}: ${listed(outdated, 10)}.`)
      }
    }
    // Without Describe on the cluster, a broker omits the groups that the user may not describe, and does not say so.
    if (others.some(each => each.members === null) || !(await isAllowedOnCluster(this.#remote, 'DESCRIBE'))) {
      const topics = listed([...this.#topics.keys()])
      sentences.push(`Other groups may read ${topics}; finding them needs Describe on the cluster and on all groups.`)
    }
    return { sentences, sharedTopics }
  }

  async #orderReason(topic: string): Promise<string | null> {
    const compacts = await isCompacted(this.#remote, topic)
    if (compacts === undefined) return `Topic ${topic} may be compacted (finding out needs DescribeConfigs on it)`
    if (compacts) return `Topic ${topic} is compacted`
    const { group, type } = this.#info
    if (type !== 'share') return null
    const [settings] = await unlessDenied(settingsOf(this.#remote, [ofGroup(group)]), [])
    const order = settings?.find(each => each.name === ORDER)?.value
    return order?.trim().toLowerCase() === 'key' ? `Queue ${group} is ordered by key` : null
  }

  /** Only the last record that is sent for a key counts. If the values at offsets 3 and 7 have both failed, sending 3
   *  and then 7 leaves the key as it is. Sending only 3, or 7 and then 3, replaces the value of 7. */
  async #findOutdated(): Promise<void> {
    for (const { topic, partition, keys } of this.#partitions.values()) {
      const { outdated } = this.#topics.get(topic)!
      let from = Number.POSITIVE_INFINITY
      for (const [key, { letterId, offset }] of keys) {
        if (offset === null) {
          outdated.push(letterId)
          keys.delete(key)
        } else from = Math.min(from, offset)
      }
      if (keys.size === 0) continue
      for await (const record of this.#recordsFrom({ topic, partition }, from)) {
        if (record.key === null) continue
        const key = hashOf(record.key)
        const sent = keys.get(key)
        if (sent === undefined || record.offset <= sent.offset! || valueHashOf(record) === sent.valueHash) continue
        outdated.push(sent.letterId)
        keys.delete(key)
        if (keys.size === 0) break
      }
    }
    this.#partitions.clear()
  }

  /** Includes the records of open transactions, which may still be committed. */
  async *#recordsFrom(partition: TopicPartition, from: Offset): AsyncGenerator<LogRecord, void, undefined> {
    const [{ end }] = (await boundsOf(this.#remote, [partition])) as [Bounds]
    const options = { isolation: 'read_uncommitted', ...(this.#signal && { signal: this.#signal }) } as const
    for await (const { records } of readSpans(this.#remote, [{ ...partition, from, to: end }], options)) yield* records
  }
}
