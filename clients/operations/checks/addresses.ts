// Findings about running brokers that clients on this machine cannot use. Clients use the bootstrap address only once,
// and the advertised addresses afterwards. Pure.
import { isLoopback } from '../../../broker/net/network.ts'
import { addressText } from '../requests/addresses.ts'
import { listenerProblem } from '../requests/what-answers.ts'
import { hasSignOfLife, type Nodes } from './conditions.ts'
import { hasExpired, RENEWAL_ADVICE } from './expiry.ts'
import { type Finding, type NamedFinding, named } from './finding.ts'
import type { Survey, Visit } from './observations.ts'

/** `kind` selects the brokers at which the TLS handshake or the login fails, or all others. */
export function addressCauses(survey: Survey, { nodes }: Nodes, kind: 'rejected' | 'other'): readonly NamedFinding[] {
  const findings = survey.visits
    .filter(each => (each.reach === 'rejected') === (kind === 'rejected'))
    .flatMap(visit => {
      const isUnreachable = nodes.some(each => each.id === visit.id && each.condition === 'not reachable from here')
      return isUnreachable || visit.reach === 'answered' ? (findingOf(visit, survey) ?? []) : []
    })
  return named('addresses', findings)
}

function findingOf({ id, address, reach, rejection }: Visit, survey: Survey): Finding | null {
  const problem = (text: string, advice: string): Finding => ({ level: 'problem', text, advice })
  const advertises = `broker ${id} advertises ${addressText(address)}`
  switch (reach) {
    case 'answered':
      if (!isLoopback(address.host) || isLoopback(survey.bootstrap.host)) return null
      return problem(
        `${advertises}: clients on other machines would connect to themselves`,
        `set advertised.listeners of broker ${id} to its name in the network`
      )
    case 'rejected':
      return hasExpired(rejection)
        ? problem(
            `the certificate of broker ${id} has expired, so new connections to ${addressText(address)} fail`,
            RENEWAL_ADVICE
          )
        : problem(
            `broker ${id}: ${rejection?.message}`,
            `check the certificate and the security settings of broker ${id}`
          )
    case 'another cluster':
      return problem(
        `${advertises}, where a broker of another cluster responds`,
        `correct advertised.listeners of broker ${id}`
      )
    default: {
      const condition = hasSignOfLife(survey, id) ? '' : `start broker ${id} if it has stopped; if it runs, `
      return problem(
        `${advertises}, which clients on this machine cannot use: ${listenerProblem(reach)}`,
        condition + remedyFor({ id, address, reach }, condition === '')
      )
    }
  }
}

function remedyFor({ id, address, reach }: Pick<Visit, 'id' | 'address' | 'reach'>, isRunning: boolean): string {
  if (reach === 'silent') return `check the load of broker ${id}, and any proxy at that address`
  if (reach === 'slow look-up') return 'check the name servers of this machine'
  if (reach === 'unreachable') return `check the firewalls on the way, and advertised.listeners of broker ${id}`
  if (!isRunning) return 'check that its advertised.listeners names the address that clients use'
  return reach === 'unresolved'
    ? `add ${address.host} to DNS or /etc/hosts, or set advertised.listeners of broker ${id} to a name that clients resolve`
    : `set advertised.listeners of broker ${id} to the address that clients use`
}

/** What is in order. The faults are among the causes. */
export function addressFindings(survey: Survey, state: Nodes): readonly Finding[] {
  const isFine =
    survey.visits.every(each => each.reach === 'answered') && addressCauses(survey, state, 'other').length === 0
  return isFine ? [{ level: 'ok', text: 'this machine reaches every broker at the address that it advertises' }] : []
}
