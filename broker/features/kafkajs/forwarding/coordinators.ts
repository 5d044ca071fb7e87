// Passes requests of kafkajs on to a coordinator that has moved, and waits while one loads. After NOT_COORDINATOR, a
// consumer of kafkajs gives up its commit and joins again, and the commit of a transaction fails.
import { CONSUMER_OFFSETS, TRANSACTION_STATE } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../../protocol/messages/end-txn.ts'
import { heartbeat } from '../../../../protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../protocol/messages/leave-group.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../../protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../../../../protocol/messages/txn-offset-commit.ts'
import type { Api, RequestDraft, RequestOf, ResponseDraft } from '../../../../protocol/schema.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { coordinatorOf } from '../../../coordination/while-leader.ts'
import type { Client } from '../clients/client.ts'
import { type Handle, RETRY_MS } from '../clients/surroundings.ts'

export interface Route<A extends Api> {
  readonly api: A
  readonly topic: string
  /** False for a request that may wait for minutes. kafkajs looks for the coordinator again if that one is refused. */
  readonly isForwarded?: boolean
  keyOf(request: RequestOf<A>): string
  errorsOf(response: ResponseDraft<A>): readonly (number | undefined)[]
}

interface WithCode {
  readonly errorCode?: number | undefined
}
interface WithPartitions {
  readonly topics?: readonly { readonly partitions?: readonly WithCode[] | undefined }[] | undefined
}

const ofWhole = ({ errorCode }: WithCode) => [errorCode]
const ofPartitions = ({ topics = [] }: WithPartitions) =>
  topics.flatMap(each => each.partitions?.flatMap(ofWhole) ?? [])
const route = <A extends Api>(api: A, rest: NoInfer<Omit<Route<A>, 'api'>>): Route<A> => ({ api, ...rest })

const GROUP = { topic: CONSUMER_OFFSETS, keyOf: ({ groupId }: { groupId: string }) => groupId, errorsOf: ofWhole }
const TRANSACTION = {
  topic: TRANSACTION_STATE,
  keyOf: ({ transactionalId }: { transactionalId: string }) => transactionalId,
  errorsOf: ofWhole
}

export const ROUTES = {
  joinGroup: route(joinGroup, { ...GROUP, isForwarded: false }),
  syncGroup: route(syncGroup, { ...GROUP, isForwarded: false }),
  heartbeat: route(heartbeat, GROUP),
  leaveGroup: route(leaveGroup, GROUP),
  offsetFetch: route(offsetFetch, GROUP),
  offsetCommit: route(offsetCommit, { ...GROUP, errorsOf: ofPartitions }),
  txnOffsetCommit: route(txnOffsetCommit, { ...GROUP, errorsOf: ofPartitions }),
  addOffsetsToTxn: route(addOffsetsToTxn, TRANSACTION),
  endTxn: route(endTxn, TRANSACTION),
  addPartitionsToTxn: route(addPartitionsToTxn, {
    ...TRANSACTION,
    keyOf: request => request.v3AndBelowTransactionalId,
    errorsOf: ({ resultsByTopicV3AndBelow: topics = [] }) =>
      topics.flatMap(topic => topic.resultsByPartition?.map(each => each.partitionErrorCode) ?? [])
  })
}

const MOVING: ReadonlySet<number | undefined> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.CONCURRENT_TRANSACTIONS
])
const MOVE_MS = 3000

export async function askCoordinator<A extends Api>(
  client: Client,
  { api, topic, keyOf, errorsOf, isForwarded = true }: Route<A>,
  request: RequestOf<A>,
  handle: Handle<A>
): Promise<ResponseDraft<A>> {
  const { clock, nodeId } = client.broker
  const sentMs = client.stamps.sentMs(client.connection)
  let response = await handle(request)
  const untilMs = clock.monotonicMs() + MOVE_MS
  for (let attempt = 0; errorsOf(response).some(code => MOVING.has(code)); attempt++) {
    if (attempt > 0) await pause(clock, RETRY_MS)
    const role = coordinatorOf(client.broker, topic, keyOf(request))
    if (clock.monotonicMs() >= untilMs || client.connection.signal.aborted || !client.canForwardTo(role.leader)) break
    if (role.leader === nodeId) {
      response = await handle(request)
      continue
    }
    if (!isForwarded) break
    const stamper = await client.stamps.stamperFor(role)
    // A late commit would undo a newer one, and a late EndTxn would end the next transaction.
    if (client.hasLeft || clock.monotonicMs() - sentMs >= MOVE_MS) break
    if (stamper === null) continue
    const stamp = stamper({ sentMs, patienceMs: MOVE_MS, isAcknowledged: false })
    response = ((await client.ask(role, api, request as RequestDraft<A>, { stamp })) as ResponseDraft<A>) ?? response
  }
  return response
}
