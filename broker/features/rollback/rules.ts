// Decides what stands in the way of a rollback, from what one broker knows. A feature that stores or promises something
// that the previous release does not understand needs a rule here, unless a setting or a feature level turns it on.

import { DEFAULT_REPLICAS, ResourceType } from '../../../protocol/constants.ts'
import { DELIVERY_LIMIT, isBeyondKafka, KAFKA_DELIVERY_LIMITS } from '../../../protocol/delivery-limit.ts'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { usableMachines } from '../../../replication/controller/partitions/placement.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { isMinIsrUnset, MIN_ISR } from '../../../replication/metadata/min-isr.ts'
import { isRestoring } from '../../../replication/metadata/store-state.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { hasUnnamedDirectory } from '../../config/start-settings.ts'
import { BACKUP_INTERVAL } from '../backup/coverage.ts'
import type { RollbackFinding } from './releases.ts'
import { dynamicSettings, staticSettings } from './settings.ts'

export interface RollbackFacts {
  readonly image: MetadataImage
  readonly config: BrokerConfig
  readonly kraftVersion: number
  /** The number of groups of this broker that have idle offsets. */
  readonly idleGroups: number
}

/** The highest level of each feature in the previous release; 0 if it is not listed. */
const LEVELS: Readonly<Record<string, number>> = {
  'metadata.version': 33,
  'eligible.leader.replicas.version': 1,
  'kraft.version': 1,
  'group.version': 1,
  'transaction.version': 2,
  'share.version': 2,
  'streams.version': 1
}

/** For what this release has added. */
const RULES = [defaultReplication, unnamedDirectory, idleOffsets, deliveryLimits]

/** In the order of the commands. Settings come last, because removing one may reduce what the backup covers. */
export function rollbackFindings(facts: RollbackFacts): RollbackFinding[] {
  return [
    ...[featureLevels, backup, ...RULES].flatMap(rule => [...rule(facts)]),
    ...dynamicSettings(facts.image),
    ...staticSettings(facts.config)
  ]
}

function* featureLevels({ image, kraftVersion }: RollbackFacts): Iterable<RollbackFinding> {
  for (const [name, level] of new Map(image.features).set('kraft.version', kraftVersion)) {
    const highest = LEVELS[name] ?? 0
    if (level <= highest) continue
    yield {
      level: 'blocker',
      text: `${name} is ${level}, and ${PREVIOUS_RELEASE} supports at most ${highest}`,
      advice: 'this cannot be undone; copy the data to a new cluster'
    }
  }
}

function* backup({ image, config }: RollbackFacts): Iterable<RollbackFinding> {
  if (isRestoring(image)) yield { level: 'blocker', text: 'a restore is unfinished', advice: 'repeat its command' }
  if (config.get('moldau.remote.store') === '' || config.get(BACKUP_INTERVAL) <= 0) return
  yield {
    level: 'note',
    text: `${PREVIOUS_RELEASE} may refuse to restore a backup snapshot that has settings of a later release`,
    advice: 'take one after all other changes',
    commands: [['store backup']]
  }
}

function* defaultReplication({ image, config }: RollbackFacts): Iterable<RollbackFinding> {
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
    text: `by default, ${PREVIOUS_RELEASE} gives a new topic one replica, and lets one replica answer acks=all`,
    advice: `first set ${lost.join(', and ')}`
  }
}

function* unnamedDirectory({ config }: RollbackFacts): Iterable<RollbackFinding> {
  if (!hasUnnamedDirectory(config)) return
  yield {
    level: 'blocker',
    text: `the settings file of node ${config.nodeId} names no directory, so ${PREVIOUS_RELEASE} would start in /tmp/kafka-logs`,
    advice: `add log.dirs=${config.logDirectories.join()} to it, and restart the node`
  }
}

function* idleOffsets({ idleGroups }: RollbackFacts): Iterable<RollbackFinding> {
  if (idleGroups === 0) return
  yield {
    level: 'note',
    text: `${PREVIOUS_RELEASE} deletes the offsets that groups have not used for seven days, and those groups may then skip records`,
    advice: 'to keep them, set a long offsets.retention.minutes on every broker first'
  }
}

function* deliveryLimits({ image, config }: RollbackFacts): Iterable<RollbackFinding> {
  for (const { resourceType, resourceName: name } of image.configResources()) {
    const limit = image.configs(resourceType, name).get(DELIVERY_LIMIT)
    if (resourceType !== ResourceType.GROUP || !isBeyondKafka(limit, config.givenDeliveryLimitMax)) continue
    const { min, max } = KAFKA_DELIVERY_LIMITS
    yield {
      level: 'blocker',
      subject: { kind: 'group', name },
      text: `group ${name} sets ${DELIVERY_LIMIT}=${limit}, and ${PREVIOUS_RELEASE} would apply another limit`,
      advice: "also change the workers' option attempts",
      commands: [['config set', [`group:${name}`, `${DELIVERY_LIMIT}=${Number(limit) < min ? min : max}`]]]
    }
  }
  for (const key of ['group.share.min.delivery.count.limit', 'group.share.max.delivery.count.limit'] as const) {
    if (!config.isGiven(key) || !isBeyondKafka(config.textOf(key), KAFKA_DELIVERY_LIMITS.raisedMax)) continue
    yield {
      level: 'blocker',
      text: `node ${config.nodeId} was started with ${key}=${config.get(key)}, which ${PREVIOUS_RELEASE} does not allow`,
      advice: 'remove the setting, and restart the node'
    }
  }
}
