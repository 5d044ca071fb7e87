// A controller's state in which machines join, and topics without a chosen factor follow them.
import { ResourceType } from '../../../protocol/constants.ts'
import { controllerFeatures } from '../../../replication/controller/activation.ts'
import { decideRegisterBroker } from '../../../replication/controller/brokers/brokers.ts'
import { decideIncrementalAlterConfigs } from '../../../replication/controller/configs/configs.ts'
import type { Rules } from '../../../replication/controller/decision.ts'
import {
  type Copy,
  decideAddedReplicas,
  shortPartitionsOf
} from '../../../replication/controller/partitions/added-replicas.ts'
import { effectiveMinIsr, partitionChange } from '../../../replication/controller/partitions/partition-change.ts'
import { decideAlterPartitionReassignments } from '../../../replication/controller/partitions/reassignments.ts'
import { decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { CLUSTER_ID, type ControllerState, cluster, heartbeat, registration, run } from './cluster.ts'

export const MB = 1024 ** 2
export const ALL_BROKERS = { resourceType: ResourceType.BROKER, resourceName: '' }

export function join(
  on: ControllerState,
  id: number,
  o: Parameters<typeof registration>[1] & { minIsr?: number } = {}
): void {
  const incarnationId = on.rules.random.uuid()
  const request = { ...registration(id, { incarnationId, ...o }), features: controllerFeatures(true, o.minIsr) }
  const facts = { clusterId: CLUSTER_ID, endOffset: on.endOffset, hasSession: false }
  run(on, decideRegisterBroker(on.image, request, facts, on.rules))
  heartbeat(on, id)
}

export function clusterOf(ids: readonly number[], rules: Partial<Rules> = {}): ControllerState {
  const on = cluster([], { defaultReplicationFactor: null, numPartitions: 1, ...rules })
  for (const id of ids) join(on, id)
  return on
}

export function create(on: ControllerState, name: string, asked: object = {}): number {
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [], ...asked }]
  return run(on, decideCreateTopics(on.image, { topics, validateOnly: false }, on.rules))[0]!.replicationFactor
}

export const placed = (...brokerIds: number[]) => ({ assignments: [{ partitionIndex: 0, brokerIds }] })

/** One round of heartbeats. Returns the partitions whose reassignments begin. */
export function grow(
  on: ControllerState,
  bytes = 0,
  spare: Readonly<Record<number, number>> = {},
  { copies = [], offsets = {} }: { copies?: Copy[]; offsets?: Record<number, number> } = {}
): string[] {
  const reports = [...on.image.brokers.keys()].map(id => {
    const shortPartitions = shortPartitionsOf(on.image, id).map(each => ({ ...each, bytes }))
    const currentMetadataOffset = offsets[id] ?? on.endOffset - 1
    return [id, { spareBytes: spare[id] ?? 10_000 * MB, shortPartitions, currentMetadataOffset }] as const
  })
  const begun = run(on, decideAddedReplicas(on.image, { reports: new Map(reports), copies }, on.rules))
  return [...new Set(begun.map(each => each.name))]
}

export function setIsr(
  on: ControllerState,
  isrOf: (replicas: readonly number[]) => readonly number[] = all => all
): void {
  for (const topic of on.image.topicsById.values()) {
    for (const [id, { replicas }] of topic.partitions.entries()) {
      const record = partitionChange(on.image, topic, id, { isr: isrOf(replicas) }, on.rules)
      run(on, { records: record ? [record] : [], response: null })
    }
  }
}

export function set(on: ControllerState, name: string, value: string | null, resource: object = {}): void {
  const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
  run(on, decideIncrementalAlterConfigs(on.image, [{ ...ALL_BROKERS, ...resource, configs }], false, on.rules))
}

export function reassign(on: ControllerState, replicas: number[] | null, isPlanned = false): void {
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, replicas }] }]
  run(
    on,
    decideAlterPartitionReassignments(on.image, { topics, allowReplicationFactorChange: true, isPlanned }, on.rules)
  )
}

export const clusterSetting = (on: ControllerState, name: string) => on.image.configs(ResourceType.BROKER, '').get(name)

export function minIsrOf(on: ControllerState, name = 'a'): number {
  const topic = on.image.topicsByName.get(name)!
  return effectiveMinIsr(on.image, topic, topic.partitions[0]!, on.rules)
}
