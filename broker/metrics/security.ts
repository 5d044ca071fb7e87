// Metrics of certificates, logins, denied operations and quotas. No label names a user or a client, so clients cannot
// increase the number of lines.
import type { Services } from '../handlers/base/services.ts'
import type { Logins } from '../security/http/logins.ts'
import { counter, escaped, gauge, metricOf } from './exposition.ts'

export type SecuritySources = Pick<Services, 'security' | 'authorizer' | 'quotas'>

/** The names are those of Kafka's socket-server-metrics (Selector.java, SocketServer.scala). */
const LOGIN_METRICS = [
  ['kafka_server_socket_server_metrics_successful_authentication_total', 'Successful authentications.', 'succeeded'],
  [
    'kafka_server_socket_server_metrics_failed_authentication_total',
    'Failed authentications. The log event authentication-failed has the address.',
    'failed'
  ],
  [
    'kafka_server_socket_server_metrics_successful_reauthentication_total',
    'Re-authentications on open connections.',
    'reauthenticated'
  ],
  [
    'kafka_server_socket_server_metrics_expired_connections_killed_count',
    'Connections closed because their SASL session had expired. If it grows, a client does not support connections.max.reauth.ms.',
    'expired'
  ]
] as const

export function* securityPieces(
  { security, authorizer, quotas }: SecuritySources,
  httpLogins: Logins['counts'] | undefined
): Generator<string> {
  yield* certificatePieces(security)
  yield* refusedChangePieces(security)
  for (const [name, help, field] of LOGIN_METRICS) {
    yield* metricOf(
      { name, type: 'counter', help },
      [...security.logins],
      ([listener, counts]) => `{listener="${listener}"} ${counts[field]}\n`
    )
  }
  yield* metricOf(
    {
      name: 'moldau_http_logins_total',
      type: 'counter',
      help: 'Checks of passwords and tokens of HTTP requests, which have succeeded or failed. Cached results do not count.'
    },
    Object.entries(httpLogins ?? {}),
    ([result, count]) => `{result="${result}"} ${count}\n`
  )
  yield* metricOf(
    { name: 'moldau_quota_throttled_total', type: 'counter', help: 'How often a quota has delayed a client.' },
    [...quotas.throttled],
    ([quota, { count }]) => `{quota="${quota}"} ${count}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_quota_throttle_seconds_total',
      type: 'counter',
      help: 'Sum of the delays that quotas have caused.'
    },
    [...quotas.throttled],
    ([quota, { totalMs }]) => `{quota="${quota}"} ${totalMs / 1000}\n`
  )
  const lines = [
    ...gauge('moldau_quota_muted_connections', 'Connections that a quota has paused.', quotas.mutedConnections),
    ...gauge('moldau_quota_waiting_connections', 'New connections that a quota delays.', quotas.waitingConnections),
    ...counter(
      'moldau_authorization_denials_total',
      'Operations that the ACLs have denied. The log event access-denied has the user and the resource.',
      authorizer.denials
    )
  ]
  yield `${lines.join('\n')}\n`
}

function* refusedChangePieces({ refusedChanges }: Services['security']): Generator<string> {
  yield* metricOf(
    {
      name: 'moldau_security_change_refused',
      type: 'gauge',
      help: '1 while a listener rejects its changed certificates or settings, and uses the previous ones. Correct them before the next start.'
    },
    [...refusedChanges],
    ([listener, { isWaiting }]) => `{listener="${listener}"} ${Number(isWaiting)}\n`
  )
  yield* metricOf(
    {
      name: 'moldau_security_refusals_total',
      type: 'counter',
      help: 'Rejected changes of certificates or security settings, by file or by request.'
    },
    [...refusedChanges],
    ([listener, { count }]) => `{listener="${listener}"} ${count}\n`
  )
}

/** A store may contain an old and a renewed certificate with the same subject. Only the later expiry is reported,
 *  because Prometheus refuses two lines with the same labels. */
function certificatePieces(security: Services['security']): Generator<string> {
  const expiries = new Map<string, number>()
  for (const { listener, store, subject, notAfterMs } of security.certificates()) {
    const labels = `listener="${listener}",store="${store}",subject="${escaped(subject)}"`
    expiries.set(labels, Math.max(notAfterMs, expiries.get(labels) ?? 0))
  }
  return metricOf(
    {
      name: 'moldau_certificate_expiry_timestamp_seconds',
      type: 'gauge',
      help: 'When the certificate expires, in seconds since 1970.'
    },
    [...expiries],
    ([labels, notAfterMs]) => `{${labels}} ${notAfterMs / 1000}\n`
  )
}
