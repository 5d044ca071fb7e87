// Finds the open transactions of a cluster. A transaction is hanging if a partition has its records but no marker, and
// no coordinator is going to write the marker.

import { randomUUID } from 'node:crypto'
import { TRANSACTION_STATE } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { describeTransactions } from '../../protocol/messages/describe-transactions.ts'
import type { BrokerId, TimestampMs, TopicPartition } from '../../protocol/types.ts'
import { type Remote, ResponseError } from './requests/remote.ts'
import { allPartitions, keyOf, type TopicInfo, topicsOf } from './requests/topics.ts'
import { type TransactionInfo, transactionsOf, type UndecidedRecords, undecidedIn } from './requests/transactions.ts'

export const HANGING = 'Hanging'
const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence']

export interface OpenTransaction {
  readonly producerId: number
  /** The state at the coordinator, or HANGING. */
  readonly state: string
  /** The start of the transaction. For a hanging transaction, this is the timestamp of its last record. */
  readonly sinceMs: TimestampMs
  /** Null if no coordinator knows the producer id. */
  readonly info: TransactionInfo | null
  /** The records without a marker, by partition. Consumers with read_committed stop at the first of these records. */
  readonly undecided: readonly UndecidedRecords[]
}

/** Returns the oldest transaction first. */
export async function openTransactions(remote: Remote): Promise<readonly OpenTransaction[]> {
  const [stateTopic] = (await remote.metadata([TRANSACTION_STATE])).topics
  if (stateTopic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return []
  if (stateTopic?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
    throw new ResponseError(stateTopic.errorCode, `topic ${TRANSACTION_STATE}`, null, 'DESCRIBE')
  }
  const topics = await topicsOf(remote, null)
  const coordinators = coordinatorsIn(topics)
  const all = allPartitions(topics)
  const undecided = await undecidedIn(
    remote,
    all.filter(({ leader }) => leader >= 0)
  )
  const infos = await transactionsOf(remote, new Set(coordinators), { stateFilters: OPEN_STATES })
  const isKnown = knownTo(infos)
  const known = byProducer(undecided.filter(isKnown))
  const open = infos
    .filter(({ state }) => OPEN_STATES.includes(state))
    .map(info => {
      const { producerId, state, startMs } = info
      return { producerId, state, sinceMs: startMs, info, undecided: known.get(producerId) ?? [] }
    })
  const hanging = await hangingOf(
    remote,
    undecided.filter(each => !isKnown(each)),
    coordinators
  )
  return [...open, ...hanging].sort((a, b) => a.sinceMs - b.sinceMs)
}

/** Returns the hanging transactions among `suspects`. A coordinator keeps a partition in a transaction until the marker
 *  is written. So a transaction is hanging if no coordinator knows it, and its marker is missing both before and after
 *  the coordinators were asked. */
async function hangingOf(
  remote: Remote,
  suspects: readonly UndecidedRecords[],
  coordinators: readonly BrokerId[]
): Promise<readonly OpenTransaction[]> {
  if (suspects.length === 0) return []
  const producerIdFilters = [...new Set(suspects.map(each => each.producerId))]
  const infos = await transactionsOf(remote, new Set(coordinators), { producerIdFilters })
  const isKnown = knownTo(infos)
  const still = new Map(
    (await undecidedIn(remote, suspects)).map(each => [placeOf(each.producerId, each), each.firstOffset])
  )
  // Retries if a coordinator has moved meanwhile, because neither the old nor the new coordinator may have listed the
  // transaction.
  if (coordinatorsIn(await topicsOf(remote, [TRANSACTION_STATE])).join() !== coordinators.join()) throw unavailable()
  const hanging = suspects.filter(
    each => !isKnown(each) && still.get(placeOf(each.producerId, each)) === each.firstOffset
  )
  if (hanging.length > 0) await checkSeesAllIds(remote)
  return Array.from(byProducer(hanging), ([producerId, undecided]) => ({
    producerId,
    state: HANGING,
    sinceMs: undecided.reduce((latest, each) => Math.max(latest, each.lastTimestamp), 0),
    info: infos.find(each => each.producerId === producerId) ?? null,
    undecided
  }))
}

/** Throws unless the user may describe all transactional ids. The permission is tested with a random id. ListTransactions
 *  omits the ids that the user may not describe, so transactions with those ids would appear to be hanging. */
async function checkSeesAllIds(remote: Remote): Promise<void> {
  const { transactionStates } = await remote.any(describeTransactions, { transactionalIds: [randomUUID()] })
  const errorCode = transactionStates[0]?.errorCode
  if (errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    throw new ResponseError(errorCode, "transactional id '*'", null, 'DESCRIBE')
}

/** Returns the leader of each partition of __transaction_state. Throws a retriable error if a partition has no
 *  leader. */
function coordinatorsIn(topics: readonly TopicInfo[]): readonly BrokerId[] {
  const leaders = topics.find(({ name }) => name === TRANSACTION_STATE)?.partitions.map(({ leader }) => leader)
  if (leaders === undefined || leaders.some(leader => leader < 0)) throw unavailable()
  return leaders
}

function unavailable(): ResponseError {
  return new ResponseError(ErrorCode.COORDINATOR_NOT_AVAILABLE, 'transactions')
}

function knownTo(infos: readonly TransactionInfo[]): (records: UndecidedRecords) => boolean {
  const places = new Set(
    infos.flatMap(({ producerId, partitions }) => partitions.map(each => placeOf(producerId, each)))
  )
  return records => places.has(placeOf(records.producerId, records))
}

function placeOf(producerId: number, partition: TopicPartition): string {
  return `${producerId} ${keyOf(partition)}`
}

function byProducer(all: readonly UndecidedRecords[]): Map<number, UndecidedRecords[]> {
  return groupedBy(all, each => each.producerId)
}

/** Formats the producer of a transaction: "billing-1 (producer 12)". */
export function ownerOf({ info, producerId }: OpenTransaction): string {
  return info === null ? `producer ${producerId}` : `${info.transactionalId} (producer ${producerId})`
}

/** Formats each partition that the transaction blocks: "orders-0 at offset 17". */
export function blockedBy({ undecided }: OpenTransaction): string[] {
  return undecided.map(({ topic, partition, firstOffset }) => `${topic}-${partition} at offset ${firstOffset}`)
}
