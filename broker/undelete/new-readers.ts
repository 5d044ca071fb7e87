// Finds somebody to whom an undelete would give records that they could not read before the deletion. ACLs belong to
// names, so this happens under another name, and also if the old name has been given to others since.
import { type Acl, EVERY_USER, WILDCARD } from '../../protocol/acls.ts'
import { rangeOf } from '../../protocol/address-ranges.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import { judge, policyOf } from '../security/acls/rules.ts'

interface Guarded {
  readonly name: string
  /** All that match the name. */
  readonly acls: readonly Acl[]
}

/** Returns a principal, or null. */
export function newReader(before: Guarded, after: Guarded, superUsers: string, allowsIfNoAcl: boolean): string | null {
  const byPrincipal = groupedBy([...before.acls, ...after.acls], each => each.principal)
  const ofEveryUser = byPrincipal.get(EVERY_USER) ?? []
  const mayRead = ({ name, acls }: Guarded, principal: string, host: string): boolean => {
    if (acls.length === 0) return allowsIfNoAcl || policyOf([], superUsers, false).superUsers.has(principal)
    const applying = acls
      .filter(each => (each.principal === principal || each.principal === EVERY_USER) && covers(each.host, host))
      .map(each => ({ ...each, host: WILDCARD }))
    return judge(policyOf(applying, superUsers, false), { principal, clientHost: '' }, 'READ', 'TOPIC', name).isAllowed
  }
  // EVERY_USER stands for the users that no ACL names, and a host for its addresses that no narrower ACL names.
  for (const principal of new Set([EVERY_USER, ...byPrincipal.keys()])) {
    const hosts = new Set([WILDCARD, ...[...(byPrincipal.get(principal) ?? []), ...ofEveryUser].map(each => each.host)])
    for (const host of hosts) if (mayRead(after, principal, host) && !mayRead(before, principal, host)) return principal
  }
  return null
}

function covers(outer: string, inner: string): boolean {
  if (outer === WILDCARD || outer === inner) return true
  const wide = rangeOf(outer)
  const narrow = rangeOf(inner)
  return wide !== null && narrow !== null && wide.first <= narrow.first && narrow.last <= wide.last
}
