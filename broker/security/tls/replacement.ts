// Decides whether a running listener may switch to other certificates (SslFactory.java). A wrong certificate would
// break only new connections, so the mistake could stay unnoticed for hours.
import type { X509Certificate } from 'node:crypto'
import { type Properties, valueIn } from '../../config/security-properties.ts'
import { subjectOf } from '../certificates/distinguished-name.ts'
import type { TlsMaterial } from './material.ts'

type Stores = Pick<TlsMaterial, 'chain' | 'trusted'>

export interface ReplacementFacts {
  readonly properties: Properties
  /** Whether nodes connect to each other through this listener. */
  readonly isBetweenNodes: boolean
  readonly nowMs: number
}

/** Returns why `after` must not replace `before`, or null. */
export function replacementFault(
  before: Stores,
  after: Stores,
  { properties, isBetweenNodes, nowMs }: ReplacementFacts
): string | null {
  const [old, next] = [before.chain[0], after.chain[0]] as [X509Certificate, X509Certificate]
  const isValid = Date.parse(next.validFrom) <= nowMs && nowMs <= Date.parse(next.validTo)
  if (!isValid && !next.raw.equals(old.raw))
    return `the new certificate is valid only from ${next.validFrom} to ${next.validTo}`
  if (subjectOf(next) !== subjectOf(old) && !valueIn(properties, 'ssl.allow.dn.changes')) {
    return `the new certificate is for ${subjectOf(next)}, not for ${subjectOf(old)}; to allow a new subject, set ssl.allow.dn.changes=true`
  }
  const lost = namesIn(old).find(name => !namesIn(next).includes(name))
  if (lost !== undefined && !valueIn(properties, 'ssl.allow.san.changes')) {
    return `the new certificate lacks the name ${lost}; to accept it anyway, set ssl.allow.san.changes=true`
  }
  // This node cannot see the key stores and trust stores of other nodes. The check assumes that those stores are like
  // this node's old or new stores.
  if (!isBetweenNodes || !trusts(before, before)) return null
  if (!trusts(after, before)) return "the new trust store does not trust this node's present certificate"
  if (trusts(before, after) && trusts(after, after)) return null
  return 'the other nodes would not trust the new certificate; add its authority to all trust stores first'
}

function namesIn({ subjectAltName }: X509Certificate): string[] {
  return subjectAltName?.split(', ') ?? []
}

function trusts({ trusted }: Stores, { chain }: Stores): boolean {
  return chain.some(each =>
    trusted.some(anchor => anchor.raw.equals(each.raw) || (each.checkIssued(anchor) && each.verify(anchor.publicKey)))
  )
}
