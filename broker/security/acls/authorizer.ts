// Decides whether a caller may perform an operation on a resource, according to the committed ACLs. Without
// authorizer.class.name, every caller may do everything.

import { CLUSTER_NAME, OPERATIONS_OF, type Operation, type ResourceKind } from '../../../protocol/acls.ts'
import type { MemoryLimit } from '../../../protocol/memory-limit.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import { QuietPeriods } from '../../runtime/quiet-periods.ts'
import type { Requester } from './acl-index.ts'
import { DecisionCache } from './decision-cache.ts'
import { ALL_OPERATIONS, bitOf, judge, type Policy, policyOf } from './rules.ts'

export interface AuthorizerOptions {
  readonly config: BrokerConfig
  readonly metadata: MetadataCache
  readonly logger: Logger
  readonly clock: Clock
  /** The limit on the memory of cached decisions. */
  readonly cacheLimit?: MemoryLimit
}

/** The maximum length of a topic name. Longer resource names, which any client can send, are truncated in log lines. */
const LOGGED_NAME_MAX = 249

export class Authorizer {
  readonly isEnabled: boolean
  /** The number of denials by `allows`, including those that were not logged. */
  denials = 0
  readonly #o: AuthorizerOptions
  readonly #policy: Policy
  readonly #cache: DecisionCache
  readonly #quiet: QuietPeriods
  readonly #warnedNodes = new Set<string>()
  #isLoaded = false

  constructor(o: AuthorizerOptions) {
    const { config, clock } = o
    this.#o = o
    this.isEnabled = config.get('authorizer.class.name') !== ''
    this.#policy = policyOf([], config.get('super.users'), config.get('allow.everyone.if.no.acl.found'))
    this.#cache = new DecisionCache(this.#policy, o.cacheLimit)
    this.#quiet = new QuietPeriods(clock)
  }

  get isLoaded(): boolean {
    return this.#isLoaded
  }

  /**
   * Called when this node has caught up with the metadata. Until then only super users have permissions, because a DENY ACL
   * may still be missing.
   */
  loaded(): void {
    if (!this.isEnabled || this.#isLoaded) return
    const { metadata } = this.#o
    this.#update(metadata.image.acls.keys())
    metadata.onChange((_image, { acls }) => {
      if (acls.size > 0) this.#update(acls)
    })
    this.#isLoaded = true
  }

  /**
   * Whether the caller may perform the operation. A denial is counted and logged. `api` is used only in the log line.
   */
  allows(caller: Requester, operation: Operation, kind: ResourceKind, name: string, api?: string): boolean {
    if (this.wouldAllow(caller, operation, kind, name)) return true
    this.denials++
    if (this.#isLoaded) this.#logDenial(caller, operation, kind, name, api)
    else this.#logEarlyDenial(caller, api)
    return false
  }

  /** Like `allows`, but without counting and logging. Use it to filter lists. */
  wouldAllow(caller: Requester, operation: Operation, kind: ResourceKind, name: string): boolean {
    return (this.#allowed(caller, kind, name) & bitOf(operation)) !== 0
  }

  /** Whether the operation is allowed on at least one resource of this type. */
  allowsSome(caller: Requester, operation: Operation, kind: ResourceKind): boolean {
    return this.#isLoaded ? this.#cache.allowsSome(caller, operation, kind) : this.#needsNoAcl(caller)
  }

  /** Returns the bit field of authorized operations for a response (KIP-430). */
  operations(caller: Requester, kind: ResourceKind, name: string): number {
    return OPERATIONS_OF[kind].reduce((bits, each) => bits | bitOf(each), 0) & this.#allowed(caller, kind, name)
  }

  /** Like `operations`, but empty for a caller that may not describe the cluster. */
  clusterOperations(caller: Requester): number {
    const bits = this.operations(caller, 'CLUSTER', CLUSTER_NAME)
    return (bits & bitOf('DESCRIBE')) === 0 ? 0 : bits
  }

  /**
   * Warns once if a node that fetches the metadata log is not a super user. The cluster then works until a majority of
   * its nodes is stopped, and afterwards cannot elect a controller. The warning is logged while the cluster still
   * works.
   */
  expectSuperUser({ principal }: Requester): void {
    if (this.#policy.superUsers.has(principal) || this.#warnedNodes.has(principal)) return
    this.#warnedNodes.add(principal)
    const advice = `add ${principal} to super.users on all nodes, or they cannot elect a controller after a restart of the whole cluster`
    this.#o.logger.warn({ principal, advice }, 'node-is-no-super-user')
  }

  #allowed(caller: Requester, kind: ResourceKind, name: string): number {
    if (this.#isLoaded) return this.#cache.allowedOperations(caller, kind, name)
    return this.#needsNoAcl(caller) ? ALL_OPERATIONS : 0
  }

  #needsNoAcl({ principal }: Requester): boolean {
    return !this.isEnabled || this.#policy.superUsers.has(principal)
  }

  #update(ids: Iterable<Uuid>): void {
    const { acls } = this.#o.metadata.image
    for (const id of ids) {
      const acl = acls.get(id)
      if (acl === undefined) this.#policy.acls.delete(id)
      else this.#policy.acls.set(id, acl)
    }
    this.#cache.clear()
  }

  #logDenial(caller: Requester, operation: Operation, kind: ResourceKind, name: string, api?: string): void {
    const { principal, clientHost } = caller
    // The key for rate limiting leaves out the resource name. Otherwise one client could send many different names, and
    // use up the log lines allowed for all clients.
    if (!this.#quiet.mayLog(`${principal} ${clientHost} ${api} ${operation} ${kind}`)) return
    const { reason, acl } = judge(this.#policy, caller, operation, kind, name)
    const resource = { resourceType: kind, resourceName: name.slice(0, LOGGED_NAME_MAX) }
    const deniedBy =
      acl === null ? undefined : { principal: acl.principal, host: acl.host, resourceName: acl.resourceName }
    this.#o.logger.info({ principal, clientHost, api, operation, ...resource, reason, deniedBy }, 'access-denied')
  }

  #logEarlyDenial({ principal, clientHost }: Requester, api?: string): void {
    if (!this.#quiet.mayLog(principal)) return
    const advice = `until this node has loaded the ACLs, it serves only super users; if ${principal} is a node of this cluster, add it to super.users on all nodes`
    this.#o.logger.warn({ principal, clientHost, api, advice }, 'access-denied-at-start')
  }
}
