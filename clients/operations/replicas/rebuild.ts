// Asks a broker to replace its replica of a partition by a new copy, and waits until that copy is in sync.
import { ignoreFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { lastOffset } from '../../../protocol/records/batch.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { type Remote, type Requests, throwIfError } from '../requests/remote.ts'
import { partitionOf, topicsOf } from '../requests/topics.ts'
import { FETCH_BYTES, ReplicaSide } from './replica-side.ts'

export interface ReplicaPlace extends TopicPartition {
  readonly broker: BrokerId
}

const POLL_MS = 200

export async function rebuildReplica(
  remote: Remote,
  replica: ReplicaPlace,
  onProgress?: (text: string) => void
): Promise<void> {
  await checkOnlySource(remote, replica, onProgress)
  let state = await ask(remote, replica, false)
  while (state.isPending || !state.isInSync) {
    onProgress?.(
      state.isPending ? 'waiting for the other replicas to take over' : `copied up to offset ${state.endOffset}`
    )
    await pause(POLL_MS)
    const { isPending, brokerEpoch } = state
    state = await remote.persist(() => ask(remote, replica, true))
    if (isPending && state.brokerEpoch !== brokerEpoch) {
      const message = `broker ${replica.broker} has restarted, and may still have its old log; run the command again`
      throw new MoldauError('ERR_REQUEST_FAILED', message)
    }
  }
}

/** If only one other replica is in sync, its undetected damage can be repaired only from the log that is about to be set
 *  aside. A read makes its broker find and repair that damage. */
async function checkOnlySource(
  remote: Remote,
  replica: ReplicaPlace,
  onProgress?: (text: string) => void
): Promise<void> {
  const [topic] = await topicsOf(remote, [replica.topic])
  const [source, another] = partitionOf(topic!, replica.partition).isr.filter(id => id !== replica.broker)
  if (source === undefined || another !== undefined) return
  const side = new ReplicaSide(
    { remote, fetchBytes: FETCH_BYTES, pace: () => Promise.resolve() },
    replica,
    source,
    true
  )
  try {
    for await (const batch of side.batches(...(await side.bounds()))) {
      onProgress?.(`checked broker ${source} up to offset ${lastOffset(batch, 0)}`)
    }
  } catch (error) {
    ignoreFailure(error)
    const what = `${replica.topic}:${replica.partition} is not rebuilt, because the only other in-sync replica cannot be read`
    throw new MoldauError('ERR_REQUEST_FAILED', `${what}: ${(error as Error).message}`, { cause: error })
  }
}

async function ask(remote: Requests, { topic, partition, broker }: ReplicaPlace, isQuery: boolean) {
  const what = `${topic}:${partition} on broker ${broker}`
  const response = await remote.to(broker, describeCluster, { rebuildRequest: [{ topic, partition, isQuery }] })
  const { errorCode, errorMessage, rebuildResponse } = response
  throwIfError(errorCode, what, errorMessage, 'ALTER')
  const [state] = rebuildResponse
  if (state?.refusal) throw new MoldauError('ERR_REQUEST_FAILED', `${what}: ${state.refusal}`)
  if (state !== undefined) return state
  const advice = "move the replica to another broker with 'moldau topic move'"
  throw new MoldauError('ERR_UNSUPPORTED_VERSION', `${what}: the broker runs Apache Kafka; ${advice}`)
}
