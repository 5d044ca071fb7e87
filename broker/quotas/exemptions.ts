// Recognises the requests that brokers send to each other. These requests are never throttled, because delayed
// replication or elections would affect all clients. Any client can send the same requests, so a request is exempt only
// if its sender has ClusterAction.

import { CLUSTER_NAME } from '../../protocol/acls.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { deleteShareGroupState } from '../../protocol/messages/delete-share-group-state.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { initializeShareGroupState } from '../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../protocol/messages/read-share-group-state-summary.ts'
import { writeShareGroupState } from '../../protocol/messages/write-share-group-state.ts'
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import type { Api, RequestOf } from '../../protocol/schema.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../config/config.ts'
import { usesSasl } from '../config/endpoints.ts'
import { ANONYMOUS, CONDITIONAL_CLIENT_ID, type RequestContext } from '../net/request-context.ts'
import type { Authorizer } from '../security/acls/authorizer.ts'

/** The parts of the broker that this file uses. */
export interface ExemptionNeeds {
  readonly nodeId: number
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly authorizer: Authorizer
}

/** The client ids of ../controller/links.ts. */
const OF_LINKS = /^broker-\d+-[a-z-]+-\d+$/
/** The first version of AddPartitionsToTxn that partition leaders send (KIP-890). */
const FROM_LEADERS_SINCE = 4
/** The keys of the APIs that brokers send in all versions. */
const BROKER_APIS: ReadonlySet<number> = new Set(
  [
    writeTxnMarkers,
    initializeShareGroupState,
    readShareGroupState,
    writeShareGroupState,
    deleteShareGroupState,
    readShareGroupStateSummary
  ].map(({ key }) => key)
)

export function isExempt(api: Api, request: object, context: RequestContext, needs: ExemptionNeeds): boolean {
  if (context.isForwarded) return false
  if (isBeforeLogin(api, context, needs)) return true
  if (!isBetweenBrokers(api, request, context, needs)) return false
  return needs.authorizer.wouldAllow(context, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME)
}

/**
 * ApiVersions before a SASL login is exempt. Every peer is anonymous at that point, so all peers would share one quota,
 * and any client could delay the logins of brokers.
 */
function isBeforeLogin(api: Api, { principal, listenerName }: RequestContext, { config }: ExemptionNeeds): boolean {
  if (api.key !== apiVersions.key || principal !== ANONYMOUS) return false
  return config.listeners.some(({ name, protocol }) => name === listenerName && usesSasl(protocol))
}

function isBetweenBrokers(api: Api, request: object, context: RequestContext, needs: ExemptionNeeds): boolean {
  if (context.listener === 'controller' || isOwnClient(context.clientId ?? '')) return true
  switch (api.key) {
    case fetch.key: {
      const { replicaId, replicaState } = request as RequestOf<typeof fetch>
      return isOtherBroker(Math.max(replicaId, replicaState.replicaId), needs)
    }
    case addPartitionsToTxn.key:
      return context.apiVersion >= FROM_LEADERS_SINCE
    default:
      return BROKER_APIS.has(api.key)
  }
}

/** The registry, dead letters and the steps of a backup snapshot use the same requests as clients. */
function isOwnClient(clientId: string): boolean {
  return clientId === CONDITIONAL_CLIENT_ID || OF_LINKS.test(clientId)
}

function isOtherBroker(replicaId: number, { nodeId, metadata }: ExemptionNeeds): boolean {
  return replicaId !== nodeId && metadata.image.brokers.has(replicaId)
}
