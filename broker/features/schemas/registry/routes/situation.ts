// What a route gets, and what it returns. A route is pure: it changes nothing, and may be run again on a newer state.

import { SchemaError } from '../../../../../protocol/schema-formats/base/format.ts'
import type { Comparisons } from '../comparisons.ts'
import type { Config, Level } from '../config.ts'
import { guidOf } from '../content.ts'
import { invalidSchema, noSubject, notPermitted, noVersion } from '../errors.ts'
import type { Parser } from '../parser.ts'
import type { SubjectPermissions } from '../permissions.ts'
import type { Change, Version } from '../records.ts'
import { LATEST, type Request } from '../request.ts'
import type { RegistryState } from '../state.ts'
import { contextOf, qualify } from '../subjects.ts'

export interface Situation {
  readonly request: Request
  readonly state: RegistryState
  readonly parser: Parser
  readonly comparisons: Comparisons
  readonly permissions: SubjectPermissions
  readonly defaultLevel: Level
  readonly clusterId: string
  readonly nowMs: number
  /** moldau.schema.registry.failover.ms */
  readonly failoverMs?: number
  /** New ids are above this in every context. */
  readonly idFloor?: number
  /** Called before each costly step, whose result must be remembered. Throws if other requests are due; the route is
   *  then run again. */
  readonly checkTime: () => void
}

export interface Decision {
  /** The response holds once these are committed directly after the state. Any prefix of them leaves a valid state. */
  readonly changes: readonly Change[]
  readonly body: string
  /** True if a newer state might give another schema for the same id, or a higher `maxId`. */
  readonly needsNewest?: boolean
}

export function respond(value: unknown, changes: readonly Change[] = []): Decision {
  return { changes, body: JSON.stringify(value) }
}

export function configOf({ state, defaultLevel }: Situation, scope: string): Config & { compatibilityLevel: Level } {
  return state.configFor(scope, defaultLevel)
}

/** The subject that a name in a request stands for. */
export function subjectIn({ request, state }: Situation, name: string): string {
  const subject = request.qualify(name)
  const alias = state.configs.get(subject)?.alias
  return alias ? qualify(alias, contextOf(subject)) : subject
}

export function requireWritable({ state }: Situation, scope: string): void {
  if (state.modeFor(scope).startsWith('READONLY')) {
    throw notPermitted(`${scope === '' ? 'The registry' : `Subject ${scope}`} is in read-only mode`)
  }
}

export function findVersion(
  state: RegistryState,
  subject: string,
  number: number,
  withDeleted: boolean
): Version | null {
  const found = number === LATEST ? state.latest(subject, withDeleted) : state.version(subject, number)
  return found !== undefined && (withDeleted || !found.deleted) ? found : null
}

export function requireVersion(state: RegistryState, subject: string, number: number, withDeleted: boolean): Version {
  const found = findVersion(state, subject, number, withDeleted)
  if (found !== null) return found
  throw state.latest(subject, withDeleted) === undefined ? noSubject(subject) : noVersion(number)
}

/** Turns a fault of a schema into the error 42201. */
export function orInvalid<T>(work: () => T, prefix = 'Invalid schema: '): T {
  try {
    return work()
  } catch (error) {
    throw error instanceof SchemaError ? invalidSchema(prefix + error.message) : error
  }
}

/** The text of a version in the `format` that the request asks for. */
export function textOf({ request, state, parser }: Situation, version: Version): string {
  const format = request.text('format')
  if (format === null) return version.schema
  return orInvalid(() => parser.parse(state, version.subject, version, false).formatted(format)) ?? version.schema
}

const guids = new WeakMap<Version, string>()

/** A version as responses show it. */
export function shown(situation: Situation, stored: Version) {
  const { subject, version, id, schemaType, references, metadata, ruleSet, timestampMs, deleted } = stored
  const guid = guids.get(stored) ?? guidOf(stored)
  guids.set(stored, guid)
  return {
    subject,
    version,
    id,
    guid,
    schemaType,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
    schema: textOf(situation, stored),
    ts: timestampMs,
    deleted
  }
}
