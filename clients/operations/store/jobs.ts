// Has a broker work on the object store, and waits for its report. If the broker dies, another one begins anew.
import { randomUUID } from 'node:crypto'
import { servedOutcome, unpackOutcome } from '../../../protocol/calls/outcome.ts'
import {
  type BrokerReport,
  packStoreOptions,
  type StoreJob,
  type StoreOptions,
  type StoreReports
} from '../../../protocol/calls/store.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { Remote } from '../requests/remote.ts'

export interface Watch {
  readonly signal?: AbortSignal
  readonly onProgress?: (text: string) => void
  /** Called if the work seems stuck. */
  readonly onWait?: (text: string) => void
}

const PERMISSIONS: Readonly<Record<string, string>> = {
  verify: 'the permission DESCRIBE_CONFIGS',
  backup: 'one of the permissions ALTER and DESCRIBE_CONFIGS'
}

export function checkGoesOn({ signal }: Watch): void {
  if (signal?.aborted) throw new MoldauError('ERR_CLOSED', 'interrupted')
}

/** Throws ERR_CLOSED after `signal`. */
export async function storeJob<Action extends StoreJob>(
  remote: Remote,
  request: StoreOptions & { readonly action: Action },
  watch: Watch = {}
): Promise<StoreReports[Action]> {
  const asked = { ...packStoreOptions(request), action: request.action, jobId: randomUUID() }
  for (;;) {
    const stops = watch.signal?.aborted ?? false
    const send = async () =>
      answerIn(await remote.any(describeCluster, { storeRequest: [{ ...asked, stops }] }), request.action)
    const { message, report } = await (stops ? send() : remote.persist(send))
    if (stops) throw new MoldauError('ERR_CLOSED', 'interrupted')
    if (report !== undefined) return report
    watch.onProgress?.(message)
  }
}

/** The report is null for a broker that does not respond. */
export async function brokerReports(remote: Remote): Promise<{ nodeId: BrokerId; report: BrokerReport | null }[]> {
  const { brokers } = await remote.metadata([])
  const reports = brokers.map(async ({ nodeId }) => {
    try {
      const response = await remote.to(nodeId, describeCluster, { storeRequest: [{ action: 'status' }] })
      return { nodeId, report: answerIn(response, 'status').report ?? null }
    } catch (error) {
      if (!isFailure(error)) throw error
      return { nodeId, report: null }
    }
  })
  return (await Promise.all(reports)).sort((a, b) => a.nodeId - b.nodeId)
}

function answerIn<Action extends keyof StoreReports>(response: ResponseOf<typeof describeCluster>, action: Action) {
  if (response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) {
    const permissions =
      PERMISSIONS[action] ?? 'one of the permissions ALTER, ALTER_CONFIGS, DESCRIBE_CONFIGS and CREATE'
    throw new MoldauError('ERR_REQUEST_FAILED', `this user lacks ${permissions} on the cluster; see 'moldau acl allow'`)
  }
  const answer = servedOutcome(unpackOutcome(response, 'storeResponse', action), 'an object store')
  if (answer.failure === null) return answer
  // What has failed on the broker was tried long enough.
  throw new MoldauError('ERR_REQUEST_FAILED', answer.message)
}
