// The APIs for the metrics of clients.
import { ErrorCode } from '../../../protocol/errors.ts'
import { getTelemetrySubscriptions } from '../../../protocol/messages/get-telemetry-subscriptions.ts'
import { pushTelemetry } from '../../../protocol/messages/push-telemetry.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'config' | 'random'>

/** The id of the empty subscription. */
const EMPTY_SUBSCRIPTION_ID = 0
/** The accepted types of compression, in the order of preference: zstd, lz4, gzip, snappy. */
const PUSH_COMPRESSIONS: readonly number[] = [4, 3, 1, 2]
const PUSH_INTERVAL_MS = 300_000

/** GetTelemetrySubscriptions, version 0 (KIP-714): tells a client which metrics to send. This broker needs no client
 *  metrics, so the subscription is empty. The client asks again after the usual interval. */
export const onGetTelemetrySubscriptions = handler({
  api: getTelemetrySubscriptions,
  permissions: {},
  guard: null,
  handle: (request, _context, services: Needs) => ({
    errorCode: ErrorCode.NONE,
    clientInstanceId: request.clientInstanceId === ZERO_UUID ? services.random.uuid() : request.clientInstanceId,
    subscriptionId: EMPTY_SUBSCRIPTION_ID,
    acceptedCompressionTypes: [...PUSH_COMPRESSIONS],
    pushIntervalMs: PUSH_INTERVAL_MS,
    telemetryMaxBytes: services.config.get('telemetry.max.bytes'),
    deltaTemporality: true,
    requestedMetrics: []
  })
})

const UNCOMPRESSED = 0

/** PushTelemetry, version 0 (KIP-714): accepts client metrics. No metrics are requested, so valid data is discarded. */
export const onPushTelemetry = handler({
  api: pushTelemetry,
  permissions: {},
  guard: null,
  handle: (request, _context, services: Needs) => {
    const { clientInstanceId, subscriptionId, compressionType, metrics } = request
    if (clientInstanceId === ZERO_UUID) return { errorCode: ErrorCode.INVALID_REQUEST }
    if (subscriptionId !== EMPTY_SUBSCRIPTION_ID) return { errorCode: ErrorCode.UNKNOWN_SUBSCRIPTION_ID }
    if (compressionType !== UNCOMPRESSED && !PUSH_COMPRESSIONS.includes(compressionType)) {
      return { errorCode: ErrorCode.UNSUPPORTED_COMPRESSION_TYPE }
    }
    if (metrics.length > services.config.get('telemetry.max.bytes')) return { errorCode: ErrorCode.TELEMETRY_TOO_LARGE }
    return { errorCode: ErrorCode.NONE }
  }
})
