// Holds the response to a successful heartbeat until there is something to report (protocol/EXTENSIONS.md). The usual
// handler runs only once, so the wait does not renew the session.
import { ErrorCode } from '../../protocol/errors.ts'
import { consumerGroupHeartbeat } from '../../protocol/messages/consumer-group-heartbeat.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import type { Api, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import { pause } from '../../storage/files/pause.ts'
import type { Connection } from '../net/connection.ts'
import type { RequestTimer } from '../runtime/measures.ts'
import type { Handler } from './base/handler.ts'
import type { Services } from './base/services.ts'

type Request = RequestOf<typeof heartbeat>
type ConsumerRequest = RequestOf<typeof consumerGroupHeartbeat>
type Response = ResponseDraft<typeof consumerGroupHeartbeat>
/** Waits while `limitMs` allows it. That is called at intervals, and returns the longest duration of the whole wait. */
type Hold = (limitMs: () => number) => Promise<void>

const CHECK_MS = 200
const WAIT_MS_MAX = 5000
/** The limit if only the next heartbeat can detect a rebalance. */
const UNCHECKED_WAIT_MS = 500
const HEARTBEATS_PER_SESSION = 3

/** The metadata may also change between two heartbeats. */
const sentVersions = new WeakMap<Connection, number>()

export function isHeld(api: Api, request: RequestOf<Api>): boolean {
  return (api.key === heartbeat.key || api.key === consumerGroupHeartbeat.key) && (request as Request).maxWaitMs > 0
}

export function holding(usual: Handler, connection: Connection, timer: RequestTimer): Handler {
  return {
    ...usual,
    handle: async (request, context, services) => {
      const ended = new AbortController()
      const end = (): void => ended.abort()
      connection.onNextRequest = end
      connection.signal.addEventListener('abort', end)
      try {
        const response = (await usual.handle(request, context, services)) as Response
        timer.done(services.clock.monotonicMs())
        if (response.errorCode) return Object.assign(response, { metadataVersion: services.metadata.routingVersion })
        const { maxWaitMs } = request as Request
        const hold: Hold = limitMs => wait(() => Math.min(limitMs(), maxWaitMs), connection, services, ended.signal)
        const held = await (usual.api === heartbeat
          ? holdClassic(request as Request, services, hold)
          : holdConsumer(request as ConsumerRequest, response, services, hold))
        const metadataVersion = services.metadata.routingVersion
        sentVersions.set(connection, metadataVersion)
        return { ...held, metadataVersion }
      } finally {
        connection.signal.removeEventListener('abort', end)
        if (connection.onNextRequest === end) connection.onNextRequest = null
      }
    }
  }
}

async function holdClassic(request: Request, { groups, health }: Services, hold: Hold): Promise<Response> {
  let errorCode: number = ErrorCode.NONE
  await hold(() => {
    const { errorCode: ofGroup, sessionTimeoutMs } = groups.checkHeartbeat(request)
    errorCode = health.isIsolated ? ErrorCode.NOT_COORDINATOR : ofGroup
    if (errorCode !== ErrorCode.NONE) return 0
    return sessionTimeoutMs === undefined ? UNCHECKED_WAIT_MS : sessionTimeoutMs / HEARTBEATS_PER_SESSION
  })
  return { errorCode }
}

/** The response is from before the wait, so after a change it asks for the next heartbeat at once. */
async function holdConsumer(
  request: ConsumerRequest,
  response: Response,
  { groups, health }: Services,
  hold: Hold
): Promise<Response> {
  const isSettled = (): boolean => !health.isIsolated && groups.isSettled(request)
  if (!isSettled()) return response
  await hold(() => (isSettled() ? (response.heartbeatIntervalMs ?? 0) : 0))
  return isSettled() ? response : { ...response, heartbeatIntervalMs: 1 }
}

async function wait(
  limitMs: () => number,
  connection: Connection,
  { clock, metadata }: Services,
  ended: AbortSignal
): Promise<void> {
  const beganMs = clock.monotonicMs()
  // The request that ends the wait may be this member's own JoinGroup or LeaveGroup, whose effect is not reported.
  while (!ended.aborted) {
    const leftMs = beganMs + Math.min(limitMs(), WAIT_MS_MAX) - clock.monotonicMs()
    if (leftMs <= 0 || metadata.routingVersion !== sentVersions.get(connection)) break
    await pause(clock, Math.min(Math.ceil(leftMs), CHECK_MS), ended)
  }
}
