// Registers a schema, looks it up in a subject, and tests whether it would be accepted.

import { type Content, INT32_MAX, isSameContent } from '../content.ts'
import {
  INVALID_SCHEMA,
  incompatible,
  invalidSchema,
  noSchema,
  noSubject,
  notPermitted,
  noVersion,
  RegistryError,
  storeFailed
} from '../errors.ts'
import { sourceOf } from '../parser.ts'
import type { Change, Version } from '../records.ts'
import { checkName, LATEST, versionIn } from '../request.ts'
import { contextOf, GLOBAL_SCOPE, isContextScope, scopeOf } from '../subjects.ts'
import { equalVersions, versionWith } from './matching.ts'
import { type Body, bodyIn, inheriting, numberIn, type Offered, offeredIn, resolvedReferences } from './offered.ts'
import { inOtherContexts } from './queries.ts'
import {
  configOf,
  type Decision,
  findVersion,
  orInvalid,
  requireWritable,
  respond,
  type Situation,
  shown,
  subjectIn
} from './situation.ts'

/** At least 10,000. The number varies, because two restores of one back-up cannot know each other's ids. */
export function idsSkippedAt(failoverMs: number): number {
  return 10_000 + 100 * (failoverMs % 10_000)
}

/** JSON Schema is compared more strictly than by Confluent. */
const JSON_WAY_OUT = 'To check less: moldau schema config SUBJECT --policy LENIENT, or --compatibility NONE.'

export function register(situation: Situation, name: string): Decision {
  const { state, permissions } = situation
  const subject = subjectIn(situation, name)
  checkName(subject)
  if (isContextScope(subject) || scopeOf(contextOf(subject)) === GLOBAL_SCOPE) {
    throw new RegistryError(42208, `The specified subject '${subject}' is not valid.`)
  }
  const offered = (): readonly string[] => recordNamesIn(situation, subject)
  if (!permissions.has('WRITE', subject, offered)) {
    const mayRepeat = (each: Version): boolean => permissions.mayRepeat(each)
    const repeated =
      state.versionsOf(subject).some(mayRepeat) &&
      knownVersion(situation, subject, bodyIn(situation, subject), mayRepeat)
    if (!repeated) throw permissions.refusal('WRITE', subject, { offered })
    return registered(situation, repeated, [])
  }
  const body = bodyIn(situation, subject)
  const isImport = state.modeFor(subject) === 'IMPORT'
  if (isImport && body.id !== null) return importVersion(situation, subject, body, body.id)
  const known = knownVersion(situation, subject, body)
  if (known !== null) return registered(situation, known, [])
  requireWritable(situation, subject)
  if (isImport) throw notPermitted(`Subject ${subject} is not in read-write mode: in import mode, a schema needs an id`)
  if (body.id !== null) throw notPermitted(`Subject ${subject} is not in import mode`)
  return addVersion(situation, subject, body)
}

/** A body that cannot be parsed has none. */
function recordNamesIn(situation: Situation, subject: string): readonly string[] {
  try {
    return offeredIn(situation, subject, bodyIn(situation, subject), false).schema.recordNames
  } catch (error) {
    if (error instanceof RegistryError) return []
    throw error
  }
}

/** The live version that the body repeats. A producer must find it even if it would not be accepted as a new one. */
function knownVersion(
  situation: Situation,
  subject: string,
  body: Body,
  isAllowed = (_: Version) => true
): Version | null {
  const { state } = situation
  if (state.latest(subject) === undefined || (body.version !== null && !state.version(subject, body.version)))
    return null
  const found = versionWith(
    situation,
    subject,
    offeredIn(situation, subject, body, false),
    each => !each.deleted && isAllowed(each)
  )
  const agrees =
    found !== null && (body.id ?? found.id) === found.id && (body.version ?? found.version) === found.version
  return agrees ? found : null
}

function nextNumber({ state }: Situation, subject: string): number {
  const number = (state.latest(subject, true)?.version ?? 0) + 1
  if (number > INT32_MAX) throw storeFailed(`Subject ${subject} has no version numbers left`)
  return number
}

function addVersion(situation: Situation, subject: string, body: Body): Decision {
  const { state, nowMs } = situation
  const number = nextNumber(situation, subject)
  if ((body.version ?? number) !== number) {
    throw invalidSchema(`Version is not one more than previous version: the next version of ${subject} is ${number}`)
  }
  const offered = inheriting(situation, subject, offeredIn(situation, subject, body, true), number)
  const reasons = reasonsAgainst(situation, subject, offered, null)
  if (reasons.length > 0) {
    const level = configOf(situation, subject).compatibilityLevel
    const wayOut = body.schemaType === 'JSON' ? ` ${JSON_WAY_OUT}` : ''
    throw incompatible(
      `Schema being registered is incompatible with an earlier schema for subject "${subject}", at the level ${level}. ${reasons.join(' ')}${wayOut}`
    )
  }
  const context = contextOf(subject)
  const equal = equalVersions(situation, offered, each => contextOf(each.subject) === context)
  const same = equal.findLast(each => each.subject === subject) ?? equal[0]
  const highest = Math.max(state.highestId(context), situation.idFloor ?? 0)
  const skipped = same ? [] : skippedIds(situation, context, highest)
  const id = same?.id ?? (skipped[0]?.id ?? highest) + 1
  if (id > INT32_MAX) throw storeFailed(`The context ${context} has no ids left`)
  // An id keeps its text, even if another registry has printed it.
  const content = same ?? { ...offered.content, isOwnPrint: true }
  const version = { ...content, subject, version: number, id, deleted: false, timestampMs: nowMs }
  const replaced = equal.filter(
    each => each.subject === subject && each.id === id && each.deleted && [...state.referrersOf(each)].length === 0
  )
  const removals = replaced.map((each): Change => ({ kind: 'remove-version', subject, version: each.version }))
  return registered(situation, version, [...additionOf(situation, version), ...removals, ...skipped])
}

/** Clients may know ids that a failover has lost. A highest id under a name that no context can have notes that they
 *  were passed. */
function skippedIds(
  { state, failoverMs = -1 }: Situation,
  context: string,
  highest: number
): (Change & { kind: 'highest-id' })[] {
  const note = `${context}:${failoverMs}`
  if (failoverMs < 0 || state.highestId(note) > 0) return []
  return [{ kind: 'highest-id', context: note, id: highest + idsSkippedAt(failoverMs) }]
}

/** Keeps the text as it is, so that the guid stays the same. */
function importVersion(situation: Situation, subject: string, body: Body, id: number): Decision {
  const { state, nowMs } = situation
  // Whoever chooses ids can use up those of all subjects.
  situation.permissions.require('ALTER_CONFIGS', '')
  const hasLatest = body.references.some(each => each.version === LATEST)
  const given = {
    ...body,
    references: hasLatest ? resolvedReferences(situation, subject, body, false) : body.references
  }
  const holders = [...state.withId(contextOf(subject), id)]
  const [holder] = holders
  if (holder !== undefined && !isSameSchema(situation, subject, given, holder)) {
    throw notPermitted(`Overwrite new schema with id ${id} is not permitted.`)
  }
  const known = holders.find(
    each => each.subject === subject && !each.deleted && (body.version ?? each.version) === each.version
  )
  if (known !== undefined) return registered(situation, known, [])
  const number = body.version ?? nextNumber(situation, subject)
  const taken = state.version(subject, number)
  if (taken !== undefined && taken.id !== id) {
    throw notPermitted(`Version ${number} of subject ${subject} exists already, with the id ${taken.id}`)
  }
  const content = holder ?? { ...given, isOwnPrint: false }
  const version = { ...content, subject, version: number, id, deleted: false, timestampMs: nowMs }
  return registered(situation, version, additionOf(situation, version))
}

/** Keeps the ids up to `id` from being given to new schemas, because another registry has used them. */
export function reserveIds({ request, state, permissions }: Situation): Decision {
  permissions.require('ALTER_CONFIGS', '')
  const { context } = request
  checkName(scopeOf(context))
  const id = numberIn(request.fields, 'id', 0)
  if (id === null) throw new RegistryError(400, 'the body needs an "id"')
  const highest = state.highestId(context)
  return respond({ id: Math.max(id, highest) }, id > highest ? [{ kind: 'highest-id', context, id }] : [])
}

function isSameSchema(situation: Situation, subject: string, given: Content, stored: Version): boolean {
  if (isSameContent(given, stored)) return true
  const printed = (version: Version): Content => {
    return { ...version, schema: situation.parser.printsOf(situation.state, version)?.text ?? version.schema }
  }
  return isSameContent(printed({ ...stored, ...given, subject }), printed(stored))
}

function additionOf({ state }: Situation, version: Version): Change[] {
  const context = contextOf(version.subject)
  const created: Change[] = state.contexts.has(context) ? [] : [{ kind: 'context', context, exists: true }]
  return [...created, { kind: 'version', version }]
}

function registered(situation: Situation, version: Version, changes: readonly Change[]): Decision {
  return respond({ ...shown(situation, version), subject: undefined }, changes)
}

/** Compares with `only`, or else with the versions that the level covers, newest first, up to the first that fails. */
function reasonsAgainst(
  situation: Situation,
  subject: string,
  offered: Offered,
  only: Version | null
): readonly string[] {
  const { state, comparisons } = situation
  const { compatibilityLevel: level, compatibilityGroup: group, compatibilityPolicy } = configOf(situation, subject)
  if (level === 'NONE') return []
  const groupOf = ({ metadata }: Content): unknown => group && metadata?.properties?.[group]
  const candidates = only === null ? state.versionsOf(subject).filter(each => !each.deleted) : [only]
  const inGroup = candidates.filter(each => groupOf(each) === groupOf(offered.content))
  const compared = inGroup.slice(level.endsWith('TRANSITIVE') ? 0 : -1).reverse()
  const source = orInvalid(() => sourceOf(state, subject, offered.content))
  const question = { offered: source, level, isLenient: compatibilityPolicy === 'LENIENT' }
  return comparisons.firstReasons(question, compared, version => {
    situation.checkTime()
    return orInvalid(
      () => sourceOf(state, subject, version),
      `The schema cannot be compared with version ${version.version}: `
    )
  })
}

export function lookUp(situation: Situation, name: string): Decision {
  const { request, state, permissions } = situation
  const subject = subjectIn(situation, name)
  const withDeleted = request.flag('deleted')
  // Serializers look up each file that their schema imports.
  const isWanted = (each: Version): boolean => (withDeleted || !each.deleted) && permissions.mayRead(each)
  const subjects = [subject, ...inOtherContexts(situation, subject)].filter(each =>
    state.versionsOf(each).some(isWanted)
  )
  for (const each of subjects) {
    const found = versionWith(situation, each, offeredIn(situation, each, bodyIn(situation, each), false), isWanted)
    if (found !== null) return respond(shown(situation, found))
  }
  permissions.require('DESCRIBE', subject)
  throw subjects.length === 0 ? noSubject(subject) : noSchema()
}

export function testCompatibility(situation: Situation, name: string, versionText?: string): Decision {
  const { request, state, permissions } = situation
  const subject = subjectIn(situation, name)
  permissions.require('DESCRIBE', subject)
  const number = versionText === undefined ? null : versionIn(versionText)
  const only = number === null ? null : findVersion(state, subject, number, false)
  if (only === null && number !== null && number !== LATEST) throw noVersion(number)
  const isVerbose = request.flag('verbose')
  let messages: readonly string[]
  try {
    const offered = offeredIn(situation, subject, bodyIn(situation, subject), true)
    const inherited = inheriting(situation, subject, offered, nextNumber(situation, subject))
    messages = reasonsAgainst(situation, subject, inherited, only)
  } catch (error) {
    if (!isVerbose || !(error instanceof RegistryError) || error.code !== INVALID_SCHEMA) throw error
    messages = [error.message]
  }
  return respond({ is_compatible: messages.length === 0, messages: isVerbose ? messages : undefined })
}
