// Checks the expiry dates of the certificates that the brokers present to this client, and of those that they report
// for their other listeners. A certificate that has already expired is among the causes.
import { subjectOf } from '../../../broker/security/certificates/distinguished-name.ts'
import { certificatesAt } from '../requests/listener-security.ts'
import type { Remote } from '../requests/remote.ts'
import { certificatesOf, expiryFindings, expiryLevel } from './expiry.ts'
import type { Finding } from './finding.ts'
import type { Survey } from './observations.ts'

export async function checkCertificates(remote: Remote, survey: Survey): Promise<readonly Finding[]> {
  const chains = await Promise.all(
    survey.visits
      .filter(each => each.reach === 'answered')
      .map(async ({ id, address }) =>
        (await certificatesAt(remote.network, address)).map(certificate => ({
          listener: `broker ${id}`,
          subject: subjectOf(certificate),
          notAfterMs: Date.parse(certificate.validTo)
        }))
      )
  )
  const nowMs = Date.now()
  const reported = certificatesOf(survey)
  const valid = chains.flatMap((chain): Finding[] => {
    const all = [...chain, ...reported.filter(each => each.listener === chain[0]?.listener)]
    const [first] = all.toSorted((a, b) => a.notAfterMs - b.notAfterMs)
    if (first === undefined || expiryLevel(first.notAfterMs, nowMs) !== 'ok') return []
    const day = new Date(first.notAfterMs).toISOString().slice(0, 10)
    return [{ level: 'ok', text: `the certificate of ${first.listener} is valid until ${day}` }]
  })
  const unexpired = [...chains.flat(), ...reported].filter(each => each.notAfterMs >= survey.atMs)
  return [...valid, ...expiryFindings(unexpired, nowMs)]
}
