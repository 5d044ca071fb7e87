// Recognises kafkajs. It does not name its software, but always uses its highest version of each API. Java's client,
// librdkafka and franz-go begin each connection with a newer ApiVersions. An idempotent producer of Sarama cannot be
// told from kafkajs, so no workaround may harm a client that repeats a failed batch with its sequence numbers.
import type { RequestHeader } from '../../../../protocol/frame.ts'
import { addOffsetsToTxn } from '../../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../../protocol/messages/add-partitions-to-txn.ts'
import { apiVersions } from '../../../../protocol/messages/api-versions.ts'
import { consumerGroupHeartbeat } from '../../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { endTxn } from '../../../../protocol/messages/end-txn.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../../protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import { initProducerId } from '../../../../protocol/messages/init-producer-id.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { saslAuthenticate } from '../../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../../protocol/messages/sasl-handshake.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../../../../protocol/messages/txn-offset-commit.ts'
import { BATCH_HEADER_BYTES, NO_PRODUCER_ID, producerEpoch, producerId } from '../../../../protocol/records/batch.ts'
import type { Api, RequestOf } from '../../../../protocol/schema.ts'

/** The first version with tagged fields, for copies and stamps. */
export const FORWARDED_PRODUCE_VERSION = 9

const VERSIONS: ReadonlyMap<number, number> = new Map([
  [produce.key, 7],
  [fetch.key, 11],
  [listOffsets.key, 3],
  [metadata.key, 6],
  [offsetCommit.key, 5],
  [offsetFetch.key, 4],
  [findCoordinator.key, 2],
  [joinGroup.key, 5],
  [heartbeat.key, 3],
  [leaveGroup.key, 3],
  [syncGroup.key, 3],
  [apiVersions.key, 2],
  [deleteRecords.key, 1],
  [initProducerId.key, 1],
  [addPartitionsToTxn.key, 1],
  [addOffsetsToTxn.key, 1],
  [endTxn.key, 1],
  [txnOffsetCommit.key, 1]
])

const OF_MEMBERS: ReadonlySet<number> = new Set(
  [consumerGroupHeartbeat, joinGroup, syncGroup, heartbeat, leaveGroup, offsetCommit, offsetFetch, listOffsets].map(
    api => api.key
  )
)

/** The only requests of `moldau/kafkajs` to which workarounds apply. */
export function isOfMember({ apiKey }: RequestHeader): boolean {
  return OF_MEMBERS.has(apiKey)
}

const OF_PRODUCERS: ReadonlySet<number> = new Set(
  [produce, initProducerId, addPartitionsToTxn, addOffsetsToTxn, endTxn, txnOffsetCommit].map(api => api.key)
)

/** Each producer, consumer and admin of kafkajs has connections of its own. */
export function useOf({ apiKey }: RequestHeader): 'producer' | 'reader' | 'unknown' {
  if (OF_PRODUCERS.has(apiKey)) return 'producer'
  return OF_MEMBERS.has(apiKey) || apiKey === deleteRecords.key ? 'reader' : 'unknown'
}

export function isOfAdmin({ apiKey }: RequestHeader): boolean {
  return !VERSIONS.has(apiKey) && apiKey !== saslHandshake.key && apiKey !== saslAuthenticate.key
}

/** Whether a request that kafkajs would not send needs a leader, and may come from a library that sends its Metadata. */
export function isOfOlderLibrary({ apiKey, apiVersion }: RequestHeader): boolean {
  const needsLeader = apiKey === produce.key || apiKey === fetch.key || apiKey === listOffsets.key
  return needsLeader && apiVersion <= VERSIONS.get(apiKey)!
}

/** The version that kafkajs sends, or the lowest one of an API that the table lacks. */
export function versionOf(api: Api): number {
  return VERSIONS.get(api.key) ?? api.versions[0]
}

export function senderOf(
  { apiKey, apiVersion }: RequestHeader,
  request: RequestOf<Api>,
  isForwarded: boolean
): 'kafkajs' | 'other' | 'unknown' {
  if (isForwarded && apiKey === produce.key && apiVersion === FORWARDED_PRODUCE_VERSION) return 'kafkajs'
  const version = VERSIONS.get(apiKey)
  if (version === undefined) return 'unknown'
  if (version !== apiVersion) return 'other'
  const batch = apiKey === produce.key && !isForwarded ? firstBatchOf(request as RequestOf<typeof produce>) : null
  // Without a producer id, the protocol asks for the epoch -1. kafkajs writes 0.
  return batch && producerId(batch, 0) === NO_PRODUCER_ID && producerEpoch(batch, 0) !== 0 ? 'other' : 'kafkajs'
}

/** Not validated yet, but long enough for its header. */
function firstBatchOf({ topicData }: RequestOf<typeof produce>): Buffer | null {
  const records = topicData[0]?.partitionData[0]?.records
  return records && records.length >= BATCH_HEADER_BYTES ? records : null
}
