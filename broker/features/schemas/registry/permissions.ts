// Who may do what in the registry. A subject follows the ACLs of its topic, and a context those of the cluster.
import { CLUSTER_NAME, missingPermissionText, type Operation } from '../../../../protocol/acls.ts'
import { forbidden, type RegistryError } from './errors.ts'
import type { Parser } from './parser.ts'
import type { Version } from './records.ts'
import type { RegistryState } from './state.ts'
import { isContextScope, isForKeysOrValues, split, topicAndSuffix, topicOf } from './subjects.ts'

export interface Need {
  readonly operation: Operation
  readonly kind: 'TOPIC' | 'CLUSTER'
  readonly name: string
}

/** The permissions of a caller on topics and on the cluster. */
export class Permissions {
  /** The right whose lack has ended the request, for the broker's log. */
  denied: Need | null = null
  readonly principal: string
  readonly allows: (need: Need) => boolean
  readonly hasTopic: (name: string) => boolean

  constructor(principal: string, allows: Permissions['allows'], hasTopic: Permissions['hasTopic']) {
    this.principal = principal
    this.allows = allows
    this.hasTopic = hasTopic
  }

  static all(): Permissions {
    return new Permissions(
      '',
      () => true,
      () => false
    )
  }
}

/** The names of the records in the schema that a request offers. They count while the subject has no version. */
type OfferedNames = () => readonly string[]

/** The permissions of a caller on the subjects of one state. */
export class SubjectPermissions {
  readonly #caller: Permissions
  readonly #state: RegistryState
  readonly #parser: Parser

  constructor(caller: Permissions, state: RegistryState, parser: Parser) {
    this.#caller = caller
    this.#state = state
    this.#parser = parser
  }

  has(operation: Operation, scope: string, offered?: OfferedNames): boolean {
    const { allows, hasTopic } = this.#caller
    const parts = topicAndSuffix(scope)
    if (parts !== null && !isForKeysOrValues(scope)) {
      // No schema is parsed if it does not matter which topic the subject follows.
      const { name } = split(scope)
      const hasOwn = allows({ operation, kind: 'TOPIC', name })
      if (hasOwn === allows({ operation, kind: 'TOPIC', name: parts.topic })) return hasOwn
      // Some clients need a 404 before they register the first version.
      if (operation === 'DESCRIBE' && this.#state.versionsOf(scope).length === 0 && !hasTopic(name)) return true
    }
    return allows(this.#needOf(operation, scope, offered))
  }

  require(operation: Operation, scope: string): void {
    if (!this.has(operation, scope)) throw this.refusal(operation, scope)
  }

  /** `resource` replaces the name of the topic in the message. */
  refusal(
    operation: Operation,
    scope: string,
    { resource, offered }: { resource?: string; offered?: OfferedNames } = {}
  ): RegistryError {
    const need = this.#needOf(operation, scope, offered)
    this.#caller.denied = need
    const permission = operation.toLowerCase().replace(/(?:^|_)(.)/g, (_, first: string) => first.toUpperCase())
    const named = need.kind === 'CLUSTER' ? 'the cluster' : `topic ${need.name}`
    return forbidden(missingPermissionText(this.#caller.principal, `${permission} on ${resource ?? named}`))
  }

  /** A schema cannot be used without its references, so the permission to read it extends to them. */
  mayRead(version: Version): boolean {
    return this.#reaches('DESCRIBE', version)
  }

  /** Whether the caller may register a version that exists, which changes nothing. Serializers do that with each file
   *  that their schema imports. */
  mayRepeat(version: Version): boolean {
    return this.#reaches(isForKeysOrValues(version.subject) ? 'WRITE' : 'DESCRIBE', version)
  }

  #reaches(operation: Operation, version: Version): boolean {
    const reached = new Set([version])
    for (const each of reached) {
      if (this.has(operation, each.subject)) return true
      for (const referrer of this.#state.referrersOf(each)) reached.add(referrer)
    }
    return false
  }

  #needOf(operation: Operation, scope: string, offered: OfferedNames | undefined): Need {
    if (isContextScope(scope)) return { operation, kind: 'CLUSTER', name: CLUSTER_NAME }
    const hasRecord = (name: string): boolean | null => {
      // The oldest version decides, so that a new one does not give the subject to another team.
      const [oldest] = this.#state.versionsOf(scope)
      if (oldest === undefined) return offered?.().some(each => isNamed(each, name)) ?? null
      return this.#parser.recordNamesOf(this.#state, oldest).some(each => isNamed(each, name))
    }
    return { operation, kind: 'TOPIC', name: topicOf(scope, { hasTopic: this.#caller.hasTopic, hasRecord }) }
  }
}

/** Some clients leave the namespace out of the subject. */
const isNamed = (fullName: string, name: string): boolean => fullName === name || fullName.endsWith(`.${name}`)
