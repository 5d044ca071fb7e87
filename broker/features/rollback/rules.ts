// Decides what stands in the way of a rollback, from what one broker knows. A feature that stores or promises something
// that the previous release does not understand needs a rule here, unless a setting or a feature level turns it on.

import { DEFAULT_REPLICAS, INTERNAL_TOPICS, ResourceType, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { DELIVERY_LIMIT, isBeyondKafka, KAFKA_DELIVERY_LIMITS } from '../../../protocol/delivery-limit.ts'
import { isTiered } from '../../../replication/controller/object-store/tiering-checks.ts'
import { usableMachines } from '../../../replication/controller/partitions/placement.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { isMinIsrUnset, MIN_ISR } from '../../../replication/metadata/min-isr.ts'
import { isPromoted, mirrorsOf, promotedTopicsOf } from '../../../replication/metadata/mirror-state.ts'
import { loweredMinIsrsOf, recoveryOffsetOf } from '../../../replication/metadata/recovery-state.ts'
import { areReadsPaused, areWritesPaused } from '../../../replication/metadata/replacements.ts'
import { softDeletedTopics } from '../../../replication/metadata/soft-deleted-topics.ts'
import { isRestoring } from '../../../replication/metadata/store-state.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { hasUnnamedDirectory } from '../../config/start-settings.ts'
import { BACKUP_INTERVAL } from '../backup/coverage.ts'
import { isBefore, type Release, type RollbackFinding } from './releases.ts'
import { dynamicSettings, staticSettings } from './settings.ts'

export interface RollbackFacts {
  readonly image: MetadataImage
  readonly config: BrokerConfig
  readonly clusterId: string
  readonly kraftVersion: number
  /** The share groups that this broker coordinates. Null while it loads groups. */
  readonly queues: readonly string[] | null
  /** The share groups of which this broker stores pages. Null while it loads share state. */
  readonly pagedQueues: readonly string[] | null
  /** The number of groups of this broker that have idle offsets. */
  readonly idleGroups: number
  /** No metadata snapshot of this node covers the last undelete. */
  readonly awaitsSnapshot: boolean
}

type Rule = (facts: RollbackFacts, target: Release) => Iterable<RollbackFinding>

const NOT_BEFORE = 'moldau.share.not.before.enable'
/** A redrive keeps its progress in a share group of this name. */
const REDRIVE_SUFFIX = '.redrive'
const IRREVERSIBLE = 'this cannot be undone; choose a later release, or copy the data to a new cluster'

const FIRST_LEVELS = { 'metadata.version': 30, 'eligible.leader.replicas.version': 1 }
const SECOND_LEVELS = {
  ...FIRST_LEVELS,
  'metadata.version': 33,
  'kraft.version': 1,
  'group.version': 1,
  'transaction.version': 2,
  'share.version': 2,
  'streams.version': 1
}
/** The highest level of each feature; 0 if it is not listed. */
const LEVELS: Readonly<Record<Release, Readonly<Record<string, number>>>> = {
  '0.1.0': FIRST_LEVELS,
  '0.2.0': SECOND_LEVELS,
  '0.3.0': SECOND_LEVELS,
  '0.4.0': SECOND_LEVELS,
  '0.5.0': SECOND_LEVELS,
  '0.6.0': SECOND_LEVELS,
  '0.7.0': SECOND_LEVELS
}

/** By the release that has introduced the feature. They apply to all earlier targets. */
const RULES: Readonly<Record<string, readonly Rule[]>> = {
  '0.2.0': [transactions, logDirectories],
  '0.3.0': [tiering, schemas, clusterId],
  '0.4.0': [deletedTopics, mirrors],
  '0.5.0': [recovery, replacements, queues, uncleanStart],
  '0.6.0': [queueJobs, redrives],
  '0.8.0': [defaultReplication, unnamedDirectory, idleOffsets, deliveryLimits]
}

/** In the order of the commands. Settings come last, because removing one may reduce what the backup covers. */
export function rollbackFindings(facts: RollbackFacts, target: Release): RollbackFinding[] {
  const rules = Object.entries(RULES).flatMap(([since, all]) => (isBefore(target, since) ? all : []))
  return [
    ...[featureLevels, backup, ...rules].flatMap(rule => [...rule(facts, target)]),
    ...dynamicSettings(target, facts.image),
    ...staticSettings(target, facts.config)
  ]
}

function* featureLevels({ image, kraftVersion }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  for (const [name, level] of new Map(image.features).set('kraft.version', kraftVersion)) {
    const highest = LEVELS[target][name] ?? 0
    if (level <= highest) continue
    yield {
      level: 'blocker',
      text: `${name} is ${level}, and ${target} supports at most ${highest}`,
      advice: 'choose a later release, or copy the data to a new cluster'
    }
  }
}

function* backup({ image, config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (isRestoring(image)) yield { level: 'blocker', text: 'a restore is unfinished', advice: 'repeat its command' }
  if (config.get('moldau.remote.store') === '' || isBefore(target, '0.3.0')) return
  const isOn = config.get(BACKUP_INTERVAL) > 0
  if (target !== '0.3.0') {
    const text = `${target} may refuse to restore a backup snapshot that has settings of a later release`
    if (isOn) yield { level: 'note', text, advice: 'take one after all other changes', commands: [['store backup']] }
    return
  }
  yield {
    level: 'note',
    text: '0.3.0 deletes the objects of earlier backup snapshots, and cannot restore from a snapshot',
    advice: "copy the store's prefix before the rollback; turning backups on under 0.3.0 also damages the last snapshot"
  }
  if (!isOn) return
  const scope = config.brokerOverrides.has(BACKUP_INTERVAL) ? `broker:${config.nodeId}` : 'broker'
  yield {
    level: 'blocker',
    text: 'backups are on, and 0.3.0 would erase the backup of every topic that is neither compacted nor tiered',
    advice: 'take a last snapshot, and turn backups off',
    commands: [['store backup'], ['config set', [scope, `${BACKUP_INTERVAL}=-1`]]]
  }
}

function* defaultReplication({ image, config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  const machines = usableMachines(image)
  const lost = [
    ...(machines > 1 && !config.isGiven('default.replication.factor')
      ? [`default.replication.factor=${Math.min(DEFAULT_REPLICAS, machines)} in the settings files`]
      : []),
    ...(machines >= DEFAULT_REPLICAS && isMinIsrUnset(image) ? [`${MIN_ISR}=2 with 'moldau config set broker'`] : [])
  ]
  if (lost.length === 0) return
  yield {
    level: 'note',
    text: `by default, ${target} gives a new topic one replica, and lets one replica answer acks=all`,
    advice: `first set ${lost.join(', and ')}`
  }
}

function* transactions({ image }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  const text = `transactions have been used, and ${target} would deliver aborted records`
  if (image.topicsByName.has(TRANSACTION_STATE)) yield { level: 'blocker', text, advice: IRREVERSIBLE }
}

function* logDirectories({ config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (new Set([config.dataDirectory, ...config.logDirectories]).size === 1) return
  const text = `node ${config.nodeId} has several log directories, and ${target} supports one`
  yield { level: 'blocker', text, advice: 'replace it with a node that has one directory' }
}

function* tiering({ image }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  for (const name of image.topicsByName.keys()) {
    if (!isTiered(image.configs(ResourceType.TOPIC, name))) continue
    yield {
      level: 'blocker',
      subject: { kind: 'topic', name },
      text: `topic ${name} is tiered, and ${target} cannot read the object store`,
      advice: 'first copy the records that you need, because this command deletes those that are only in the store',
      commands: [['config set', [`topic:${name}`, 'remote.storage.enable=false', 'remote.log.delete.on.disable=true']]]
    }
  }
}

function* schemas({ image, config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (!image.topicsByName.has(config.get('moldau.schema.registry.topic'))) return
  yield {
    level: 'note',
    text: `the cluster stores schemas, and ${target} has no schema registry`,
    advice: 'move the clients of the built-in registry to another one'
  }
}

function* clusterId(facts: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  const text = `the cluster id has characters that ${target} does not accept`
  if (!/^[\w-]+$/.test(facts.clusterId)) yield { level: 'blocker', text, advice: IRREVERSIBLE }
}

function* deletedTopics({ image, config, awaitsSnapshot }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  for (const { name, topicId } of softDeletedTopics(image)) {
    yield {
      level: 'blocker',
      subject: { kind: 'topic', name },
      text: `topic ${name} is soft-deleted, and ${target} would never remove its files`,
      advice: 'undelete it, or erase it permanently',
      commands: [['topic purge', [name], [`--id=${topicId}`, '--yes']]]
    }
  }
  if (!awaitsSnapshot) return
  yield {
    level: 'blocker',
    text: `node ${config.nodeId} has no metadata snapshot since the last undelete, so ${target} may delete that topic again`,
    advice: 'wait until the node logs metadata-snapshot-written'
  }
}

function* mirrors({ image }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  for (const mirror of mirrorsOf(image)) {
    const { name } = mirror
    const isPartlyPromoted = !isPromoted(mirror) && promotedTopicsOf(image, name).length > 0
    const isReversed = !isPromoted(mirror) && mirror.settings.isReverse === true
    if (target === '0.3.0' && !isPartlyPromoted && !isReversed) {
      yield { level: 'note', text: `0.3.0 cannot verify or reverse mirror ${name}, or promote single topics of it` }
      continue
    }
    const deletion = ['mirror delete', [name]] as const
    yield {
      level: 'blocker',
      text: `${target} does not support the ${isPartlyPromoted ? 'partly promoted ' : ''}${isReversed ? 'reversed ' : ''}mirror ${name}`,
      commands: isPromoted(mirror) ? [deletion] : [['mirror promote', [name]], deletion]
    }
  }
}

function* recovery({ image }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (recoveryOffsetOf(image) === 0) return
  yield {
    level: 'note',
    text: `the cluster was recovered from a lost majority, and voters of ${target} would follow a node from before that`,
    advice: 'erase the disks of all former nodes that have not rejoined'
  }
  if (loweredMinIsrsOf(image).size === 0) return
  yield {
    level: 'blocker',
    text: `the recovery has lowered min.insync.replicas of some topics, and ${target} would never restore it`,
    advice: 'replace the lost nodes, and wait until their replicas are in sync'
  }
}

function* replacements({ image }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  for (const { topicId, name } of image.topicsById.values()) {
    if (!areReadsPaused(image, topicId, name) && !areWritesPaused(image, topicId)) continue
    yield {
      level: 'blocker',
      subject: { kind: 'topic', name },
      text: `topic ${name} is part of an unfinished undelete or restore, which ${target} cannot complete`,
      advice: 'wait for that command, or repeat it if it was interrupted'
    }
  }
}

function* queues(facts: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  const { image, config } = facts
  if (facts.queues === null || facts.pagedQueues === null)
    yield { level: 'unchecked', text: `broker ${config.nodeId} is still loading groups`, advice: 'repeat the check' }
  for (const topic of INTERNAL_TOPICS) {
    if (image.topicsByName.get(topic)?.partitions.some(each => each.leader < 0))
      yield { level: 'unchecked', text: `a partition of ${topic} has no leader`, commands: [['doctor']] }
  }
  for (const name of facts.pagedQueues ?? []) {
    yield {
      level: 'blocker',
      subject: { kind: 'group', name },
      text: `group ${name} has so many delayed, retrying or blocked jobs that ${target} would repeat finished ones`,
      advice: 'let its workers reduce the backlog'
    }
  }
  for (const name of facts.queues ?? []) {
    if (image.configs(ResourceType.GROUP, name).has(NOT_BEFORE)) continue
    yield {
      level: 'blocker',
      subject: { kind: 'group', name },
      text: `group ${name} does not set ${NOT_BEFORE}, so ${target} would run its delayed jobs at once`,
      commands: [['config set', [`group:${name}`, `${NOT_BEFORE}=true`]]]
    }
  }
}

/** Only the leader of a partition knows its postponed jobs, and only while it has loaded them. */
function* queueJobs({ queues }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (!queues?.some(name => !name.endsWith(REDRIVE_SUFFIX))) return
  yield {
    level: 'note',
    text: `${target} may run jobs at once that were postponed with usesAttempt: false`,
    advice: 'let such jobs finish first'
  }
  yield {
    level: 'note',
    text: `${target} lets retention delete unfinished jobs without dead letters`,
    advice: 'keep retention.ms above the age of the oldest job'
  }
}

function* redrives({ queues }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (!queues?.some(name => name.endsWith(REDRIVE_SUFFIX))) return
  yield {
    level: 'note',
    text: `group redrive of ${target} sends dead letters again that were redriven with --filter or --id`,
    advice: 'redrive the remaining ones first, or keep using the present command'
  }
}

function* idleOffsets({ idleGroups }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (idleGroups === 0) return
  yield {
    level: 'note',
    text: `${target} deletes the offsets that groups have not used for seven days, and those groups may then skip records`,
    advice: 'to keep them, set a long offsets.retention.minutes on every broker first'
  }
}

function* deliveryLimits({ image, config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  for (const { resourceType, resourceName: name } of image.configResources()) {
    const limit = image.configs(resourceType, name).get(DELIVERY_LIMIT)
    if (resourceType !== ResourceType.GROUP || !isBeyondKafka(limit, config.givenDeliveryLimitMax)) continue
    const { min, max } = KAFKA_DELIVERY_LIMITS
    yield {
      level: 'blocker',
      subject: { kind: 'group', name },
      text: `group ${name} sets ${DELIVERY_LIMIT}=${limit}, and ${target} would apply another limit`,
      advice: "also change the workers' option attempts",
      commands: [['config set', [`group:${name}`, `${DELIVERY_LIMIT}=${Number(limit) < min ? min : max}`]]]
    }
  }
  for (const key of ['group.share.min.delivery.count.limit', 'group.share.max.delivery.count.limit'] as const) {
    if (!config.isGiven(key) || !isBeyondKafka(config.textOf(key), KAFKA_DELIVERY_LIMITS.raisedMax)) continue
    yield {
      level: 'blocker',
      text: `node ${config.nodeId} was started with ${key}=${config.get(key)}, which ${target} does not allow`,
      advice: 'remove the setting, and restart the node'
    }
  }
}

function* uncleanStart({ config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  yield {
    level: 'note',
    text: `each node must shut down gracefully; ${target} may still log unclean-start, which loses no records`,
    advice: 'after a crash or a power loss, first start and stop the node with its present version'
  }
  if (config.get('moldau.log.flush.policy') !== 'page-cache') return
  yield {
    level: 'note',
    text: 'with moldau.log.flush.policy=page-cache, a broker is no eligible leader replica after its rollback',
    advice: 'wait until its replicas are in sync before you stop the next one'
  }
}

function* unnamedDirectory({ config }: RollbackFacts, target: Release): Iterable<RollbackFinding> {
  if (!hasUnnamedDirectory(config)) return
  yield {
    level: 'blocker',
    text: `the settings file of node ${config.nodeId} names no directory, so ${target} would start in /tmp/kafka-logs`,
    advice: `add log.dirs=${config.logDirectories.join()} to it, and restart the node`
  }
}
