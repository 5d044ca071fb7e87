// Compares the source's topics with those of this cluster, and plans which to create, to change and to reverse.

import { someOf } from '../../../../protocol/calls/mirror.ts'
import type { Mirror, MirrorSettings } from '../../../../protocol/calls/mirror-description.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { type Offset, type Uuid, ZERO_UUID } from '../../../../protocol/types.ts'
import type { CopiedTopic } from '../../../../replication/controller/mirrors/mirror-topics.ts'
import type { Replication } from '../../../../replication/controller/topics/auto-create.ts'
import { isPromotedName, writingMirrorOf } from '../../../../replication/metadata/mirror-state.ts'
import type { Topic } from '../../../../replication/metadata/partition.ts'
import type { OwnTopic } from '../context.ts'
import type { MirrorParts } from '../parts.ts'
import { type Matcher, matcherOfList } from '../patterns.ts'
import type { Described } from '../source/settings.ts'
import type { Source, SourceMetadata, SourceTopic } from '../source/source.ts'
import type { KnownSettings } from './known-settings.ts'
import { isCopyOfSource, registryRefusal, releaseNote, wantsSchemas } from './registry.ts'
import { copiesAt, type Origins, originsAt, reversalRefusal } from './reversal.ts'
import type { Obstacle } from './rounds.ts'
import { copiedSettings, KEEPS_ALL } from './topic-settings.ts'

export interface TopicPlan {
  readonly created: CopiedTopic[]
  readonly changed: { readonly topicId: Uuid; readonly topic: CopiedTopic }[]
  readonly reversed: { readonly topicId: Uuid; readonly topic: CopiedTopic; readonly ends: readonly Offset[] }[]
  readonly obstacles: Obstacle[]
  readonly notes: string[]
}

export interface Planning {
  readonly parts: MirrorParts
  readonly mirror: Pick<Mirror, 'name' | 'settings'>
  readonly source: Source
  readonly known: KnownSettings
  topics(): ReadonlyMap<string, OwnTopic>
}

type Named = SourceTopic & { readonly name: string }

const NOT_SHOWN: readonly Described[] = [ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.UNSUPPORTED_VERSION]
const UNKNOWN_SETTINGS =
  'the source does not show the settings (its user needs DescribeConfigs), so nothing expires or is compacted here'
const TAKEN = 'delete it here, or exclude it from the mirror'

export function planTopics(o: Planning, metadata: SourceMetadata): Promise<TopicPlan> {
  return new Planner(o).plan(metadata)
}

class Planner {
  readonly #o: Planning
  readonly #plan: TopicPlan = { created: [], changed: [], reversed: [], obstacles: [], notes: [] }
  /** The names of the topics for each note. */
  readonly #noted = new Map<string, string[]>()
  #origins: Origins | null = null
  #copiesThere: ReadonlySet<string> | null = null
  #sourceClusterId: string | null = null
  #hasSchemas = false

  constructor(o: Planning) {
    this.#o = o
  }

  async plan({ topics, clusterId }: SourceMetadata): Promise<TopicPlan> {
    const { parts, mirror, source, known } = this.#o
    const isChosen = topicChoice(parts, mirror)
    const before = this.#o.topics()
    // A topic that is mirrored stays so, also if it matches no more.
    const found = (topics as Named[])
      .filter(
        each => each.partitions.length > 0 && (before.has(each.name) || (!each.isInternal && isChosen(each.name)))
      )
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    const described = await known.of(
      source,
      found.map(each => each.name),
      name => !before.has(name)
    )
    const own = this.#o.topics()
    const registry = registryTopic(parts)
    this.#sourceClusterId = clusterId
    const showsSchemas = topics.some(each => each.name === registry)
    this.#hasSchemas = showsSchemas && wantsSchemas(mirror.settings, registry)
    for (const each of found) await this.#planTopic(each, own.get(each.name), described.get(each.name))
    const { notes, obstacles } = this.#plan
    for (const name of [...own.keys()]
      .filter(matcherOfList(mirror.settings.excludedTopics))
      .filter(each => each !== registry))
      obstacles.push({
        topic: name,
        text: `topic ${name} is excluded, and its copy gets no more records; delete it here, or include it again`
      })
    for (const [text, names] of this.#noted) notes.push(`${someOf(names)}: ${text}`)
    const isPromoted = (name: string | null): boolean => isPromotedName(parts.metadata.image, mirror.name, name ?? '')
    if (found.length === 0 && !topics.some(each => isPromoted(each.name)))
      notes.push("no topic matches, among those that the source's user may read")
    const ofSchemas = this.#schemasNote(showsSchemas, own.has(registry))
    if (ofSchemas !== null) notes.push(ofSchemas)
    return this.#plan
  }

  #schemasNote(showsSchemas: boolean, hasCopy: boolean): string | null {
    const { parts, mirror } = this.#o
    const { image } = parts.metadata
    const { copiesSchemas, omitsSchemas } = mirror.settings
    const registry = registryTopic(parts)
    const isWanted = wantsSchemas(mirror.settings, registry)
    if (hasCopy && !isWanted) return releaseNote(mirror, registry)
    const here = image.topicsByName.get(registry)
    const isCopied = here !== undefined && isCopyOfSource(image, here, this.#sourceClusterId)
    if (showsSchemas) {
      if (isWanted || omitsSchemas || isCopied || isPromotedName(image, mirror.name, registry)) return null
      return `topic ${registry} is excluded, so copied records could decode with the wrong schemas; give --schemas or --no-schemas`
    }
    const unseen = `the source shows no topic ${registry}`
    const remedy = "copy the schemas with 'moldau schema import'"
    if (here !== undefined && !isCopied && !omitsSchemas)
      return `${unseen}, so copied records could decode with the wrong schemas of this cluster; if they use schemas, ${remedy}; --no-schemas ends this note`
    return copiesSchemas ? `${unseen}; ${remedy}` : null
  }

  async #planTopic(there: Named, copy: OwnTopic | undefined, described: Described | undefined): Promise<void> {
    const { parts, mirror } = this.#o
    const { name, topicId, partitions } = there
    const { created, changed, obstacles } = this.#plan
    const isGone = described === undefined || described === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (isGone || (copy && !isSameTopic(copy, topicId)) || isPromotedName(parts.metadata.image, mirror.name, name))
      return
    if (typeof described === 'number' && !NOT_SHOWN.includes(described)) {
      obstacles.push({
        topic: name,
        text: `the settings of topic ${name}: the source responds with ${errorName(described)}`
      })
      return
    }
    if (!copy && mirror.settings.isReverse) {
      this.#origins ??= await originsAt(parts, this.#o.source)
      // Also if it was deleted here, or it would return as a copy of its own copy.
      if (this.#origins.mirrored.has(name)) return this.#note(name, 'is reversed as soon as the source has promoted it')
    }
    const present = copy ? undefined : parts.metadata.image.topicsByName.get(name)
    if (present) return await this.#planReversal(present, there, described)
    const sourceTopicId = topicId === ZERO_UUID ? (copy?.sourceTopicId ?? topicId) : topicId
    const topic = {
      name,
      sourceTopicId,
      partitionCount: partitions.length,
      settings: this.#settingsOf(name, copy, described)
    }
    if (!copy) created.push({ ...topic, createdMs: Math.floor(parts.clock.nowMs()) })
    else if (hasChanged(copy, topic)) changed.push({ topicId: copy.topic.topicId, topic })
  }

  async #planReversal(present: Topic, there: Named, described: Described): Promise<void> {
    const { parts, mirror, source } = this.#o
    const sourceTopicId = there.topicId
    const { name, topicId, partitions } = present
    const { reversed, obstacles } = this.#plan
    if (!mirror.settings.isReverse || writingMirrorOf(parts.metadata.image, topicId) !== null) {
      // A topic that was made here reaches the source through a reverse mirror.
      this.#copiesThere ??= await copiesAt(parts, this.#o.source)
      if (this.#copiesThere.has(name) && writingMirrorOf(parts.metadata.image, topicId) === null) return
      const text =
        name === registryTopic(parts)
          ? await registryRefusal(parts.metadata.image, present, there, {
              source,
              sourceClusterId: this.#sourceClusterId
            })
          : `topic ${name} exists here already; ${TAKEN}`
      if (text !== null) obstacles.push({ topic: name, text })
      return
    }
    const origin = this.#origins?.promoted.get(sourceTopicId)
    const refusal = await reversalRefusal(parts, present, origin)
    if (refusal !== null || !origin?.ends) {
      obstacles.push({
        topic: name,
        text: `topic ${name} cannot be reversed: ${refusal}; save what only this cluster has, and ${TAKEN}`
      })
      return
    }
    // Its settings count as the mirror's, so that the next round replaces them with the source's.
    const own = Array.from(parts.metadata.topicConfigs(name), ([key, value]) => ({ name: key, value, isOwn: true }))
    const keys = new Set(typeof described === 'number' ? own.map(each => each.name) : described.map(each => each.name))
    const settings = this.#settingsOf(
      name,
      undefined,
      own.filter(each => keys.has(each.name))
    )
    const topic = { name, sourceTopicId, partitionCount: partitions.length, settings, createdMs: origin.promotedMs }
    reversed.push({ topicId, topic: { ...topic, isReversed: true }, ends: origin.ends })
  }

  #settingsOf(name: string, copy: OwnTopic | undefined, described: Described): CopiedTopic['settings'] {
    const { parts, mirror } = this.#o
    if (typeof described === 'number') {
      this.#note(name, UNKNOWN_SETTINGS)
      return copy?.settings ?? (name === registryTopic(parts) ? { 'cleanup.policy': 'compact' } : KEEPS_ALL)
    }
    const { settings, notes } = copiedSettings(described, {
      broker: key => parts.config.textOf(key),
      replicationFactor: copy ? fewestReplicasOf(copy.topic) : replicationOf(parts, mirror.settings).replicationFactor,
      copiesSchemas: mirror.settings.copiesSchemas || this.#hasSchemas,
      isTiered: Boolean(parts.config.logConfig(parts.metadata.topicConfigs(name)).tiering)
    })
    for (const text of notes) this.#note(name, text)
    return settings
  }

  #note(name: string, text: string): void {
    if (!this.#noted.has(text)) this.#noted.set(text, [])
    this.#noted.get(text)!.push(name)
  }
}

/** Whether the mirror copies a new topic of this name. */
export function topicChoice(parts: MirrorParts, { name: mirror, settings }: Planning['mirror']): Matcher {
  const isIncluded = matcherOfList(settings.topics)
  const isExcluded = matcherOfList(settings.excludedTopics)
  return name => {
    if (isPromotedName(parts.metadata.image, mirror, name)) return false
    if (name === registryTopic(parts)) return wantsSchemas(settings, name)
    return !name.startsWith('__') && isIncluded(name) && !isExcluded(name)
  }
}

export function isSameTopic({ sourceTopicId }: OwnTopic, topicId: Uuid): boolean {
  return sourceTopicId === topicId || sourceTopicId === ZERO_UUID || topicId === ZERO_UUID
}

function hasChanged(copy: OwnTopic, { partitionCount, sourceTopicId, settings }: CopiedTopic): boolean {
  if (partitionCount > copy.topic.partitions.length || sourceTopicId !== copy.sourceTopicId) return true
  return JSON.stringify(settings) !== JSON.stringify(copy.settings)
}

function fewestReplicasOf({ partitions }: Topic): number {
  return partitions.reduce((min, each) => Math.min(min, each.replicas.length - each.addingReplicas.length), Infinity)
}

export function replicationOf(parts: MirrorParts, { replicationFactor }: MirrorSettings): Replication {
  return replicationFactor > 0 ? { replicationFactor, replicationGoal: 0 } : parts.defaultReplication()
}

export function registryTopic({ config }: MirrorParts): string {
  return config.get('moldau.schema.registry.topic') as string
}
