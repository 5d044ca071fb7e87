// Findings about certificates that have expired or expire soon.

import { systemCode } from '../../../broker/net/network.ts'
import { type CertificateInUse, EXPIRY_WARNING_MS } from '../../../broker/security/security.ts'
import { listed } from '../../../protocol/listing.ts'
import { ageText } from '../quantities.ts'
import type { Finding } from './finding.ts'
import { type Survey, statusesOf } from './observations.ts'

type Certificate = Omit<CertificateInUse, 'store'>

export const RENEWAL_ADVICE =
  'replace the certificate in the key store or trust store; the broker reloads it without a restart'

/** Whether a failed TLS handshake blames the server's certificate for its age. */
export function hasExpired(error: unknown): boolean {
  return error instanceof Error && (systemCode(error) === 'CERT_HAS_EXPIRED' || hasExpired(error.cause))
}

/** The same for a handshake between two nodes, of which the node reports only OpenSSL's words. */
export function isReportedAsExpired(reason: string): boolean {
  return reason.includes('certificate has expired')
}

/** The certificates that the brokers have reported for all their listeners. */
export function certificatesOf(survey: Survey): readonly Certificate[] {
  return statusesOf(survey).flatMap(({ nodeId, certificates }) =>
    certificates.map(each => ({ ...each, listener: `broker ${nodeId}` }))
  )
}

export function expiryLevel(notAfterMs: number, nowMs: number): Finding['level'] {
  return notAfterMs < nowMs ? 'problem' : notAfterMs - nowMs <= EXPIRY_WARNING_MS ? 'warning' : 'ok'
}

/** Returns one finding for a certificate, even if several listeners use it. */
export function expiryFindings(certificates: readonly Certificate[], nowMs: number): readonly Finding[] {
  const keyOf = ({ subject, notAfterMs }: Certificate): string => `${notAfterMs} ${subject}`
  const due = certificates.filter(each => expiryLevel(each.notAfterMs, nowMs) !== 'ok')
  return [...new Map(due.map(each => [keyOf(each), each]))].map(([key, { subject, notAfterMs }]) => {
    const listeners = new Set(due.filter(each => keyOf(each) === key).map(each => each.listener))
    const age = ageText(Math.abs(notAfterMs - nowMs))
    const when = notAfterMs < nowMs ? `expired ${age} ago` : `expires in ${age}`
    return {
      level: expiryLevel(notAfterMs, nowMs),
      text: `the certificate ${subject} of ${listed([...listeners])} ${when}`,
      advice: RENEWAL_ADVICE
    }
  })
}
