// The call of `moldau topic rebuild`. The replica is treated like one whose log is unreadable
// (broker/partitions/damaged-logs.ts): the controller hands its work to the others, and only then is its log quarantined.

import type { ArgumentOf } from '../../../protocol/calls/calls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { minIsrOf } from '../../../replication/metadata/min-isr.ts'
import type { Partition as Registered } from '../../../replication/metadata/partition.ts'
import { runsKafka } from '../../../replication/metadata/programs.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { Attempt } from '../base/attempt.ts'
import type { Services } from '../base/services.ts'
import type { CallHandler, Part, Situation } from './call.ts'

type Request = ArgumentOf<'rebuildRequest'>

export const onRebuild: CallHandler<'rebuildRequest'> = { permissions: ['alter'], audit, handle }

function handle({ topic, partition, isQuery }: Request, { services }: Situation): Part {
  const { nodeId, metadata, catalog } = services
  const registered = metadata.image.topicsByName.get(topic)?.partitions[partition]
  if (!registered?.replicas.includes(nodeId)) return refused('the broker has no replica of this partition')
  if (registered.replicas.length === 1) return refused('there is no other replica to copy from')
  const log = catalog.get({ topic, partition })
  if (log === undefined || log.isOffline) {
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: "the log is not open; see 'moldau doctor'" }
  }
  const { unreadable } = catalog.memberOf(log).parts
  if (!isQuery) {
    const refusal = refusalOf(registered, log, services)
    if (refusal !== null) return refused(refusal)
    unreadable.add(log.name)
  }
  const state = {
    isPending: unreadable.names.has(log.name),
    isInSync: registered.isr.includes(nodeId),
    endOffset: log.logEndOffset,
    brokerEpoch: metadata.image.brokers.get(nodeId)?.brokerEpoch ?? -1
  }
  return { rebuildResponse: [state] }
}

function refused(refusal: string): Part {
  return { rebuildResponse: [{ refusal }] }
}

/** Refuses what the controller would leave waiting. Safety does not depend on this check. */
function refusalOf(registered: Registered, log: Log, { nodeId, metadata, controller }: Services): string | null {
  const active = metadata.image.controllers.get(controller.activeControllerId)
  if (active !== undefined && runsKafka(active)) {
    return "the active controller runs Apache Kafka; move the replica with 'moldau topic move'"
  }
  const { isr, replicas } = registered
  const others = isr.filter(id => id !== nodeId).length
  const needed = minIsrOf(
    metadata.image,
    metadata.topicConfigs(log.topicPartition.topic),
    registered,
    log.config.minInsyncReplicas
  )
  if (others >= needed) return null
  const advice =
    needed < replicas.length
      ? 'wait until the others are in sync'
      : `lower it during the rebuild: moldau topic alter ${log.topicPartition.topic} --set min.insync.replicas=${replicas.length - 1}`
  return `without this replica, ${others} would be in sync, and min.insync.replicas is ${needed}; ${advice}`
}

function audit(asked: Request, response: Part, { nodeId }: Services): Attempt | null {
  const result = response.rebuildResponse?.[0]
  const errorCode = result?.refusal ? ErrorCode.INVALID_REQUEST : (response.errorCode ?? ErrorCode.NONE)
  if (asked.isQuery || (errorCode === ErrorCode.NONE && result === undefined)) return null
  const details = { partition: asked.partition, broker: nodeId }
  return { resource: 'topic', name: asked.topic, action: 'rebuild-replica', details, errorCode }
}
