// Holds the response to a successful heartbeat until there is something to report (protocol/EXTENSIONS.md). The usual
// handler runs only once, so the wait does not renew the session.
import { ErrorCode } from '../../protocol/errors.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import type { Api, RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import { pause } from '../../storage/files/pause.ts'
import type { Connection } from '../net/connection.ts'
import type { RequestTimer } from '../runtime/measures.ts'
import type { Handler } from './base/handler.ts'
import type { Services } from './base/services.ts'

type Request = RequestOf<typeof heartbeat>

const CHECK_MS = 200
const WAIT_MS_MAX = 5000
/** The limit if only the next heartbeat can detect a rebalance. */
const UNCHECKED_WAIT_MS = 500
const HEARTBEATS_PER_SESSION = 3

/** The metadata may also change between two heartbeats. */
const sentVersions = new WeakMap<Connection, number>()

export function isHeld(api: Api, request: RequestOf<Api>): boolean {
  return api.key === heartbeat.key && (request as Request).maxWaitMs > 0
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
        const response = (await usual.handle(request, context, services)) as ResponseDraft<typeof heartbeat>
        timer.done(services.clock.monotonicMs())
        const errorCode = response.errorCode || (await hold(request as Request, connection, services, ended.signal))
        const metadataVersion = services.metadata.routingVersion
        sentVersions.set(connection, metadataVersion)
        return { errorCode, metadataVersion }
      } finally {
        connection.signal.removeEventListener('abort', end)
        if (connection.onNextRequest === end) connection.onNextRequest = null
      }
    }
  }
}

/** Resolves with the error code of the response. */
async function hold(request: Request, connection: Connection, services: Services, ended: AbortSignal): Promise<number> {
  const { clock, groups, health, metadata } = services
  const beganMs = clock.monotonicMs()
  // The request that ends the wait may be this member's own JoinGroup or LeaveGroup, whose effect is not reported.
  while (!ended.aborted) {
    if (health.isolation !== 'none') return ErrorCode.NOT_COORDINATOR
    const { errorCode, sessionTimeoutMs } = groups.checkHeartbeat(request)
    if (errorCode !== ErrorCode.NONE) return errorCode
    const limitMs = sessionTimeoutMs === undefined ? UNCHECKED_WAIT_MS : sessionTimeoutMs / HEARTBEATS_PER_SESSION
    const leftMs = beganMs + Math.min(request.maxWaitMs, limitMs, WAIT_MS_MAX) - clock.monotonicMs()
    if (leftMs <= 0 || metadata.routingVersion !== sentVersions.get(connection)) break
    await pause(clock, Math.min(Math.ceil(leftMs), CHECK_MS), ended)
  }
  return ErrorCode.NONE
}
