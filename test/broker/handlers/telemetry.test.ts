// GetTelemetrySubscriptions and PushTelemetry (KIP-714) without any subscription.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { onGetTelemetrySubscriptions, onPushTelemetry } from '../../../broker/handlers/cluster/telemetry.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { systemRandom } from '../../../broker/runtime/clock.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { shows } from '../../harness/shows.ts'

test('clients get an empty telemetry subscription, and PushTelemetry for that subscription is accepted', async t => {
  const { config } = loadConfig({ set: ['telemetry.max.bytes=10'] })
  const services = { config, random: systemRandom } as unknown as Services
  const context = { apiVersion: 0 } as RequestContext
  const subscription = await onGetTelemetrySubscriptions.handle(
    { clientInstanceId: ZERO_UUID } as never,
    context,
    services
  )
  shows(t, subscription, { errorCode: 0, requestedMetrics: [], telemetryMaxBytes: 10, pushIntervalMs: 300000 })
  t.not(subscription!.clientInstanceId, ZERO_UUID)
  const clientInstanceId = subscription!.clientInstanceId as string
  t.equal(
    (await onGetTelemetrySubscriptions.handle({ clientInstanceId } as never, context, services))!.clientInstanceId,
    clientInstanceId
  )
  const push = async (changes: object) => {
    const request = {
      clientInstanceId,
      subscriptionId: 0,
      terminating: false,
      compressionType: 0,
      metrics: Buffer.alloc(10),
      ...changes
    }
    return (await onPushTelemetry.handle(request as never, context, services))!.errorCode
  }
  t.equal(await push({}), ErrorCode.NONE)
  t.equal(await push({ clientInstanceId: ZERO_UUID }), ErrorCode.INVALID_REQUEST)
  t.equal(await push({ subscriptionId: 1 }), ErrorCode.UNKNOWN_SUBSCRIPTION_ID)
  t.equal(await push({ compressionType: 9 }), ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
  t.equal(await push({ metrics: Buffer.alloc(11) }), ErrorCode.TELEMETRY_TOO_LARGE)
})
