// What the records of `_schemas` add up to. Outside of `tentatively`, only committed records are applied.
// Invariants: all versions with one id in one context have one text, and the highest id of a context never falls.
import { firstIndexNotBefore } from '../../../../protocol/search.ts'
import type { Config, Level, Mode } from './config.ts'
import { guidOf, type Reference } from './content.ts'
import type { Change, Version } from './records.ts'
import { contextOf, DEFAULT_CONTEXT, GLOBAL_SCOPE, isInScope, qualify, scopeOf } from './subjects.ts'

/** An estimate of the memory of an entry, without its strings. */
const ENTRY_BYTES = 600

/** Versions by a key that several of them may have. Most keys have one, and a set for each would double the time of a
 *  start. */
class Index<Key> {
  readonly #entries = new Map<Key, Version | Set<Version>>()

  get(key: Key): Iterable<Version> {
    const entry = this.#entries.get(key)
    return entry === undefined ? [] : entry instanceof Set ? entry : [entry]
  }

  add(key: Key, version: Version): void {
    const entry = this.#entries.get(key)
    if (entry instanceof Set) entry.add(version)
    else this.#entries.set(key, entry === undefined ? version : new Set([entry, version]))
  }

  delete(key: Key, version: Version): void {
    const entry = this.#entries.get(key)
    if (entry instanceof Set ? entry.delete(version) && entry.size === 0 : entry === version) this.#entries.delete(key)
  }
}

/** The subject of a reference lies in the context of the referrer, unless it names another. */
export function subjectOfReference({ subject }: Reference, referrer: string): string {
  return qualify(subject, contextOf(referrer))
}

export class RegistryState {
  readonly configs = new Map<string, Config>()
  readonly modes = new Map<string, Mode>()
  readonly contexts = new Set<string>([DEFAULT_CONTEXT])
  /** The versions whose text this registry may print differently. */
  readonly notOwnPrints = new Set<Version>()
  /** An estimate of the memory of the state. */
  bytes = 0
  /** Each list is in the order of the numbers, and is not empty. */
  readonly #subjects = new Map<string, Version[]>()
  /** By context. */
  readonly #byId = new Map<string, Index<number>>()
  readonly #byReference = new Index<string>()
  readonly #highestIds = new Map<string, number>()
  /** Built on first use, because hashing all texts would delay the first answer. */
  #byGuid: Index<string> | null = null
  /** During `tentatively`: what reverts each step. */
  #reverts: (() => void)[] | null = null

  get subjects(): Iterable<string> {
    return this.#subjects.keys()
  }

  /** With the soft-deleted ones. */
  versionsOf(subject: string): readonly Version[] {
    return this.#subjects.get(subject) ?? []
  }

  version(subject: string, number: number): Version | undefined {
    const versions = this.versionsOf(subject)
    const found = versions[placeOf(versions, number) - 1]
    return found?.version === number ? found : undefined
  }

  latest(subject: string, withDeleted = false): Version | undefined {
    return this.versionsOf(subject).findLast(each => withDeleted || !each.deleted)
  }

  withId(context: string, id: number): Iterable<Version> {
    return this.#byId.get(context)?.get(id) ?? []
  }

  /** Of all contexts. */
  withGuid(guid: string): Iterable<Version> {
    if (this.#byGuid === null) {
      this.#byGuid = new Index()
      for (const versions of this.#subjects.values()) for (const each of versions) this.#byGuid.add(guidOf(each), each)
    }
    return this.#byGuid.get(guid)
  }

  referrersOf({ subject, version }: Version): Iterable<Version> {
    return this.#byReference.get(`${version} ${subject}`)
  }

  highestId(context: string): number {
    return this.#highestIds.get(context) ?? 0
  }

  /** Of all contexts. */
  get highestIdOfAll(): number {
    let highest = 0
    for (const id of this.#highestIds.values()) highest = Math.max(highest, id)
    return highest
  }

  /** Each field comes from the nearest scope that has it. An alias is not inherited. */
  configFor(scope: string, defaultLevel: Level): Config & { readonly compatibilityLevel: Level } {
    const { alias: _, ...inherited }: Config = Object.assign({}, ...above(scope).map(each => this.configs.get(each)))
    return { compatibilityLevel: defaultLevel, ...inherited, ...this.configs.get(scope) }
  }

  modeFor(scope: string): Mode {
    const modes = [...above(scope), scope].map(each => this.modes.get(each))
    return modes.includes('READONLY_OVERRIDE') ? 'READONLY_OVERRIDE' : (modes.findLast(Boolean) ?? 'READWRITE')
  }

  /** Reverts what `work` applies. */
  tentatively<T>(work: () => T): T {
    const reverts: (() => void)[] = []
    this.#reverts = reverts
    try {
      return work()
    } finally {
      this.#reverts = null
      for (const revert of reverts.reverse()) revert()
    }
  }

  apply(change: Change): void {
    if (change.kind === 'version') this.#put(change.version)
    else if (change.kind === 'remove-version') this.#replace(change.subject, change.version, undefined)
    else if (change.kind === 'delete-subject') this.#softDelete(change.subject, change.version)
    else if (change.kind === 'clear') this.#clear(change.scope)
    else if (change.kind === 'config') this.#set(this.configs, change.scope, change.config)
    else if (change.kind === 'mode') this.#set(this.modes, change.scope, change.mode)
    else if (change.kind === 'highest-id') this.#raiseHighestId(change.context, change.id)
    else this.#setContext(change.context, change.exists || change.context === DEFAULT_CONTEXT)
  }

  #set<T>(values: Map<string, T>, scope: string, value: T | null): void {
    const old = values.get(scope) ?? null
    const bytesOf = (each: T | null): number => (each ? ENTRY_BYTES + scope.length + JSON.stringify(each).length : 0)
    this.bytes += bytesOf(value) - bytesOf(old)
    if (value === null) values.delete(scope)
    else values.set(scope, value)
    this.#reverts?.push(() => this.#set(values, scope, old))
  }

  #setContext(context: string, exists: boolean): void {
    if (this.contexts.has(context) === exists) return
    this.contexts[exists ? 'add' : 'delete'](context)
    this.#reverts?.push(() => this.#setContext(context, !exists))
  }

  #raiseHighestId(context: string, id: number): void {
    const old = this.highestId(context)
    if (id <= old) return
    this.#highestIds.set(context, id)
    this.#reverts?.push(() => this.#highestIds.set(context, old))
  }

  #put(version: Version): void {
    const context = contextOf(version.subject)
    // Clients keep a schema for its id for ever, so the first text wins (Confluent's KafkaStoreMessageHandler).
    const [holder] = this.withId(context, version.id)
    if (holder !== undefined && holder.schema !== version.schema) return
    this.#replace(version.subject, version.version, version)
    this.#raiseHighestId(context, version.id)
    this.#setContext(context, true)
  }

  #replace(subject: string, number: number, version: Version | undefined): void {
    const versions = this.#subjects.get(subject) ?? []
    const place = placeOf(versions, number)
    const old = versions[place - 1]?.version === number ? versions[place - 1] : undefined
    versions.splice(old ? place - 1 : place, old ? 1 : 0, ...(version ? [version] : []))
    if (versions.length === 0) this.#subjects.delete(subject)
    else this.#subjects.set(subject, versions)
    if (old) this.#index('delete', old)
    if (version) this.#index('add', version)
    this.#reverts?.push(() => this.#replace(subject, number, old))
  }

  #softDelete(subject: string, upTo: number): void {
    const live = this.versionsOf(subject).filter(each => each.version <= upTo && !each.deleted)
    for (const each of live) this.#put({ ...each, deleted: true })
  }

  #clear(scope: string): void {
    const subjects = [...this.subjects].filter(each => isInScope(each, scope))
    const deleted = subjects.flatMap(subject => this.versionsOf(subject).filter(each => each.deleted))
    for (const each of deleted) this.#replace(each.subject, each.version, undefined)
  }

  #index(action: 'add' | 'delete', version: Version): void {
    const { subject, id, schema, references, metadata, ruleSet } = version
    const context = contextOf(subject)
    if (!this.#byId.has(context)) this.#byId.set(context, new Index())
    this.#byId.get(context)?.[action](id, version)
    this.#byGuid?.[action](guidOf(version), version)
    for (const each of references) {
      this.#byReference[action](`${each.version} ${subjectOfReference(each, subject)}`, version)
    }
    if (!version.isOwnPrint) this.notOwnPrints[action](version)
    const additions =
      references.length > 0 || metadata || ruleSet ? JSON.stringify([references, metadata, ruleSet]) : ''
    const bytes = ENTRY_BYTES + subject.length + schema.length + 4 * additions.length
    this.bytes += action === 'add' ? bytes : -bytes
  }
}

/** The scopes that a scope inherits from, the farthest first. */
function above(scope: string): readonly string[] {
  return [GLOBAL_SCOPE, scopeOf(contextOf(scope))].filter(each => each !== scope)
}

/** The number of versions up to `number`. */
function placeOf(versions: readonly Version[], number: number): number {
  return firstIndexNotBefore(versions.length, index => (versions[index] as Version).version <= number)
}
