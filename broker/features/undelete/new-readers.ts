// Finds somebody to whom an undelete would give records that they could not read before the deletion. ACLs belong to
// names, so this happens under another name, and also if the old name has been given to others since.
import { type Acl, AclPattern, EVERY_USER, WILDCARD } from '../../../protocol/acls.ts'
import { rangeOf } from '../../../protocol/address-ranges.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { judge, policyOf } from '../../security/acls/rules.ts'

interface Guarded {
  readonly name: string
  /** All that match the name. */
  readonly acls: readonly Acl[]
}

export interface Reader {
  readonly principal: string
  /** The ACL that allows reading. Null if none is needed. */
  readonly acl: Acl | null
}

/** Null if new readers are allowed. */
export type ReaderCheck = { readonly maySeeAcls: boolean } | null

export function newReader(before: Guarded, after: Guarded, superUsers: string, allowsIfNoAcl: boolean): Reader | null {
  const byPrincipal = groupedBy([...before.acls, ...after.acls], each => each.principal)
  const ofEveryUser = byPrincipal.get(EVERY_USER) ?? []
  const asReader = ({ name, acls }: Guarded, principal: string, host: string): Reader | null => {
    const applying = acls
      .filter(each => (each.principal === principal || each.principal === EVERY_USER) && covers(each.host, host))
      .map(each => ({ ...each, host: WILDCARD }))
    const policy = policyOf(applying, superUsers, allowsIfNoAcl && acls.length === 0)
    const { isAllowed, acl } = judge(policy, { principal, clientHost: '' }, 'READ', 'TOPIC', name)
    return isAllowed ? { principal, acl } : null
  }
  // EVERY_USER stands for the users that no ACL names, and a host for its addresses that no narrower ACL names.
  for (const principal of new Set([EVERY_USER, ...byPrincipal.keys()])) {
    const hosts = new Set([WILDCARD, ...[...(byPrincipal.get(principal) ?? []), ...ofEveryUser].map(each => each.host)])
    for (const host of hosts) {
      const reader = asReader(after, principal, host)
      if (reader !== null && asReader(before, principal, host) === null) return reader
    }
  }
  return null
}

export function readerText({ principal, acl }: Reader, maySeeAcls: boolean): string {
  if (!maySeeAcls) return 'to see who, you need Describe on the cluster'
  if (acl === null) return 'every user, because the name has no ACL and allow.everyone.if.no.acl.found is true'
  const pattern = acl.patternType === AclPattern.PREFIXED ? 'topic prefix' : 'topic'
  return `${principal}, through the ACL for ${acl.principal} on the ${pattern} '${acl.resourceName}'`
}

function covers(outer: string, inner: string): boolean {
  if (outer === WILDCARD || outer === inner) return true
  const wide = rangeOf(outer)
  const narrow = rangeOf(inner)
  return wide !== null && narrow !== null && wide.first <= narrow.first && narrow.last <= wide.last
}
