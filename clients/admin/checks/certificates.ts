// Checks the expiry dates of the certificates that the brokers present to this client. A certificate that has already
// expired makes the handshake fail, and checkAddresses reports that failure.
import { subjectOf } from '../../../broker/security/certificates/distinguished-name.ts'
import { certificatesAt } from '../../remote/listener-security.ts'
import type { Remote } from '../../remote/remote.ts'
import { expiryFindings, expiryLevel } from './expiry.ts'
import type { Finding } from './finding.ts'

export async function checkCertificates(remote: Remote): Promise<readonly Finding[]> {
  const brokers = (await remote.metadata([])).brokers.toSorted((a, b) => a.nodeId - b.nodeId)
  const chains = await Promise.all(
    brokers.map(async broker =>
      (await certificatesAt(remote.network, broker)).map(certificate => ({
        listener: `broker ${broker.nodeId}`,
        subject: subjectOf(certificate),
        notAfterMs: Date.parse(certificate.validTo)
      }))
    )
  )
  const nowMs = Date.now()
  const valid = chains.flatMap((chain): Finding[] => {
    const [first] = chain.toSorted((a, b) => a.notAfterMs - b.notAfterMs)
    if (first === undefined || expiryLevel(first.notAfterMs, nowMs) !== 'ok') return []
    const day = new Date(first.notAfterMs).toISOString().slice(0, 10)
    return [{ level: 'ok', text: `the certificate of ${first.listener} is valid until ${day}` }]
  })
  return [...valid, ...expiryFindings(chains.flat(), nowMs)]
}
