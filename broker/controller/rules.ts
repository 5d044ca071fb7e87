// The node settings that the controller's decisions depend on. The settings are read again for each decision, because
// most of them can change at any time.

import { ResourceType } from '../../protocol/constants.ts'
import type { Rules } from '../../replication/controller/decision.ts'
import type { DegradedBrokers } from '../../replication/controller/health/degraded-brokers.ts'
import type { BrokerConfig } from '../config/config.ts'
import { type Scope, settingOf, settingRefusal } from '../config/settings/table.ts'
import { dynamicRefusal } from '../config/sources/sources.ts'
import type { Random } from '../runtime/clock.ts'

const SCOPE_OF: Readonly<Record<number, Scope>> = {
  [ResourceType.TOPIC]: 'topic',
  [ResourceType.BROKER]: 'broker',
  [ResourceType.GROUP]: 'group',
  [ResourceType.CLIENT_METRICS]: 'client metrics'
}

export function rulesOf(
  config: BrokerConfig,
  random: Random,
  reports: Pick<Rules, 'hasRoom' | 'isRefused' | 'loadOf'>,
  voters: Rules['voters'],
  degraded?: Pick<DegradedBrokers, 'has' | 'leavesIsr' | 'peersOf'>
): Rules {
  return {
    random,
    voters,
    isCombined: config.isBroker,
    hasRoom: (brokerId, partition) => reports.hasRoom(brokerId, partition),
    isRefused: (brokerId, topicId, partitionId) => reports.isRefused(brokerId, topicId, partitionId),
    isDegraded: brokerId => degraded?.has(brokerId) === true,
    isKeptOutOfIsr: brokerId => degraded?.leavesIsr(brokerId) === true,
    badPeersOf: brokerId => degraded?.peersOf(brokerId) ?? [],
    loadOf: brokerId => reports.loadOf(brokerId),
    numPartitions: config.get('num.partitions'),
    defaultReplicationFactor: config.isGiven('default.replication.factor')
      ? config.get('default.replication.factor')
      : null,
    givenDeliveryLimitMax: config.givenDeliveryLimitMax,
    deleteTopicEnable: config.get('delete.topic.enable'),
    movesLeaders: config.get('auto.leader.rebalance.enable'),
    minInsyncReplicas: overrides => Number(overrides.get('min.insync.replicas') ?? config.get('min.insync.replicas')),
    mayElectUnclean(overrides) {
      const own = overrides.get('unclean.leader.election.enable')
      return own === undefined ? config.get('unclean.leader.election.enable') : own.toLowerCase() === 'true'
    },
    configRefusal: (resourceType, _, configs) => configRefusal(config, resourceType, configs),
    listDefault(resourceType, name) {
      const scope = scopeOf(resourceType, name)
      const setting = scope === null ? undefined : settingOf(scope, name)
      return setting?.type === 'list' ? (setting.defaultText ?? '') : null
    }
  }
}

function configRefusal(
  config: BrokerConfig,
  resourceType: number,
  configs: ReadonlyMap<string, string>
): string | null {
  if (resourceType === ResourceType.TOPIC) return config.topicRefusal(configs)
  if (resourceType === ResourceType.GROUP) return config.groupRefusal(configs)
  for (const [name, value] of configs) {
    const refusal =
      resourceType === ResourceType.BROKER ? dynamicRefusal(name, value) : otherRefusal(resourceType, name, value)
    if (refusal !== null) return refusal
  }
  return null
}

function otherRefusal(resourceType: number, name: string, value: string): string | null {
  const scope = SCOPE_OF[resourceType]
  return scope === undefined ? `resource type ${resourceType} has no settings` : settingRefusal(scope, name, value)
}

/** Replication quotas are separate from the other broker settings, because only an admin request can set them. */
function scopeOf(resourceType: number, name: string): Scope | null {
  const isThrottle = resourceType === ResourceType.BROKER && settingOf('broker quota', name) !== undefined
  return isThrottle ? 'broker quota' : (SCOPE_OF[resourceType] ?? null)
}
