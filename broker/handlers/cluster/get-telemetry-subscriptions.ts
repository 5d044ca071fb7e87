// GetTelemetrySubscriptions, version 0 (KIP-714): tells a client which metrics to send. This broker needs no client
// metrics, so the subscription is empty. The client asks again after the usual interval.
import { ErrorCode } from '../../../protocol/errors.ts'
import { getTelemetrySubscriptions } from '../../../protocol/messages/get-telemetry-subscriptions.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'config' | 'random'>

/** The id of the empty subscription. */
export const EMPTY_SUBSCRIPTION_ID = 0
/** The accepted types of compression, in the order of preference: zstd, lz4, gzip, snappy. */
export const PUSH_COMPRESSIONS: readonly number[] = [4, 3, 1, 2]
const PUSH_INTERVAL_MS = 300_000

export const onGetTelemetrySubscriptions = handler(getTelemetrySubscriptions, (request, _context, services: Needs) => ({
  errorCode: ErrorCode.NONE,
  clientInstanceId: request.clientInstanceId === ZERO_UUID ? services.random.uuid() : request.clientInstanceId,
  subscriptionId: EMPTY_SUBSCRIPTION_ID,
  acceptedCompressionTypes: [...PUSH_COMPRESSIONS],
  pushIntervalMs: PUSH_INTERVAL_MS,
  telemetryMaxBytes: services.config.get('telemetry.max.bytes'),
  deltaTemporality: true,
  requestedMetrics: []
}))
