// Finds the ACLs that apply to a caller and a resource, without looking at the ACLs of other resources or users. Adding
// or removing an ACL takes constant time.
import { type Acl, AclPattern, EVERY_USER, WILDCARD } from '../../../protocol/acls.ts'
import { type AddressRange, addressOf, rangeOf } from '../../../protocol/address-ranges.ts'

/** The principal and the address of a request. */
export interface Requester {
  readonly principal: string
  readonly clientHost: string
}

interface Entry {
  readonly acl: Acl
  readonly range: AddressRange | null
}

type ByPrincipal = Map<string, Set<Entry>>

export class AclIndex {
  readonly #byId = new Map<string, Entry>()
  readonly #byPattern = new Map<string, ByPrincipal>()
  readonly #byPrincipal: ByPrincipal = new Map()
  /** The number of prefixed ACLs, by prefix length. A lookup tries only these prefix lengths. */
  readonly #prefixLengths = new Map<number, number>()

  set(id: string, acl: Acl): void {
    this.delete(id)
    const entry = { acl, range: acl.host === WILDCARD ? null : rangeOf(acl.host) }
    const key = keyOf(acl.resourceType, acl.patternType, acl.resourceName)
    const pattern: ByPrincipal = this.#byPattern.get(key) ?? new Map()
    this.#byId.set(id, entry)
    this.#byPattern.set(key, pattern)
    for (const each of [pattern, this.#byPrincipal]) {
      each.set(acl.principal, (each.get(acl.principal) ?? new Set<Entry>()).add(entry))
    }
    this.#countPrefix(acl, 1)
  }

  delete(id: string): void {
    const entry = this.#byId.get(id)
    if (entry === undefined) return
    const { acl } = entry
    const key = keyOf(acl.resourceType, acl.patternType, acl.resourceName)
    const pattern = this.#byPattern.get(key) as ByPrincipal
    this.#byId.delete(id)
    for (const each of [pattern, this.#byPrincipal]) {
      const entries = each.get(acl.principal) as Set<Entry>
      entries.delete(entry)
      if (entries.size === 0) each.delete(acl.principal)
    }
    if (pattern.size === 0) this.#byPattern.delete(key)
    this.#countPrefix(acl, -1)
  }

  /** Returns the caller's ACLs for a resource, or null if the resource has no ACL for any caller. */
  ofResource(caller: Requester, resourceType: number, name: string): Acl[] | null {
    const keys = [keyOf(resourceType, AclPattern.LITERAL, name)]
    for (const length of this.#prefixLengths.keys()) {
      if (length <= name.length) keys.push(keyOf(resourceType, AclPattern.PREFIXED, name.slice(0, length)))
    }
    keys.push(keyOf(resourceType, AclPattern.LITERAL, WILDCARD))
    const patterns = keys.map(key => this.#byPattern.get(key)).filter(each => each !== undefined)
    return patterns.length === 0 ? null : aclsOf(caller, patterns)
  }

  /** Returns the caller's ACLs for all resources. */
  ofCaller(caller: Requester): Acl[] {
    return aclsOf(caller, [this.#byPrincipal])
  }

  #countPrefix({ patternType, resourceName: { length } }: Acl, change: number): void {
    if (patternType !== AclPattern.PREFIXED) return
    const count = (this.#prefixLengths.get(length) ?? 0) + change
    if (count === 0) this.#prefixLengths.delete(length)
    else this.#prefixLengths.set(length, count)
  }
}

function keyOf(resourceType: number, patternType: number, name: string): string {
  return `${resourceType} ${patternType} ${name}`
}

function aclsOf({ principal, clientHost }: Requester, patterns: readonly ByPrincipal[]): Acl[] {
  let address: bigint | null = null
  const isOfHost = ({ acl, range }: Entry): boolean => {
    if (range === null) return acl.host === WILDCARD || acl.host === clientHost
    address ??= addressOf(clientHost)
    return address !== null && address >= range.first && address <= range.last
  }
  const found: Acl[] = []
  for (const pattern of patterns) {
    for (const name of [principal, EVERY_USER]) {
      for (const entry of pattern.get(name) ?? []) if (isOfHost(entry)) found.push(entry.acl)
    }
  }
  return found
}
