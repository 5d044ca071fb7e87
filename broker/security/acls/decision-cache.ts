// Remembers the results of the rules, so that a repeated check costs three lookups, whatever the number of ACLs. The
// cache is emptied when an ACL changes. The cache is also emptied when it is full, because clients can invent any
// number of names.
import type { Operation, ResourceKind } from '../../../protocol/acls.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import type { Requester } from './acl-index.ts'
import { allowedOperations, allowsSome, type Policy } from './rules.ts'

/** Estimates of the memory for one caller and for one result, without their names. */
const CALLER_BYTES = 1500
const RESULT_BYTES = 64

interface OfCaller {
  readonly operations: Partial<Record<ResourceKind, Map<string, number>>>
  readonly onSome: Map<string, boolean>
}

export class DecisionCache {
  readonly #policy: Policy
  /** Keyed by principal, then by address. */
  readonly #callers = new Map<string, Map<string, OfCaller>>()
  readonly #limit: MemoryLimit

  constructor(policy: Policy, limit: MemoryLimit = new MemoryLimit()) {
    this.#limit = limit
    this.#policy = policy
  }

  allowedOperations(caller: Requester, kind: ResourceKind, name: string): number {
    const { operations } = this.#of(caller)
    const known = operations[kind]?.get(name)
    if (known !== undefined) return known
    const allowed = allowedOperations(this.#policy, caller, kind, name)
    operations[kind] ??= new Map()
    operations[kind].set(name, allowed)
    this.#limit.usedBytes += RESULT_BYTES + 2 * name.length
    return allowed
  }

  allowsSome(caller: Requester, operation: Operation, kind: ResourceKind): boolean {
    const { onSome } = this.#of(caller)
    const key = `${operation} ${kind}`
    const isAllowed = onSome.get(key) ?? allowsSome(this.#policy, caller, operation, kind)
    onSome.set(key, isAllowed)
    return isAllowed
  }

  clear(): void {
    this.#callers.clear()
    this.#limit.usedBytes = 0
  }

  #of({ principal, clientHost }: Requester): OfCaller {
    if (this.#limit.usedBytes > this.#limit.maxBytes) {
      this.#limit.reached('the cache of ACL decisions was emptied, because clients use many different names')
      this.clear()
    }
    const byHost = this.#callers.get(principal)
    const known = byHost?.get(clientHost)
    if (known !== undefined) return known
    const fresh: OfCaller = { operations: {}, onSome: new Map() }
    this.#callers.set(principal, (byHost ?? new Map()).set(clientHost, fresh))
    this.#limit.usedBytes += CALLER_BYTES + 2 * principal.length
    return fresh
  }
}
