// The routes that read subjects, versions and schemas. Lists leave out what the caller may not describe.
import { noSchema, noSubject, RegistryError, tooLarge } from '../errors.ts'
import type { Version } from '../records.ts'
import { LATEST, type Request, versionIn } from '../request.ts'
import { ALL_CONTEXTS, contextOf, DEFAULT_CONTEXT, isContextScope, join, split } from '../subjects.ts'
import {
  type Decision,
  findVersion,
  requireVersion,
  respond,
  type Situation,
  shown,
  subjectIn,
  textOf
} from './situation.ts'

const LISTED_SCHEMAS_MAX = 1000
const LISTED_CHARACTERS_MAX = 16 * 1024 * 1024

/** The subjects of the same name, in which a reader who names no context also searches. */
export function inOtherContexts({ request, state }: Situation, subject: string): readonly string[] {
  if (request.pathContext !== null || contextOf(subject) !== DEFAULT_CONTEXT) return []
  const others = [...state.contexts].filter(each => each !== DEFAULT_CONTEXT).sort()
  return others.map(context => join({ context, name: subject }))
}

function matchingSubjects({ request, state, permissions }: Situation): string[] {
  const given = request.text('subjectPrefix')
  const prefix = split(given ?? '', request.pathContext ?? (given === null ? ALL_CONTEXTS : DEFAULT_CONTEXT))
  const matching = [...state.subjects].filter(subject => {
    const { context, name } = split(subject)
    const isInContext = prefix.context === ALL_CONTEXTS || prefix.context === context
    return isInContext && name.startsWith(prefix.name) && permissions.has('DESCRIBE', subject)
  })
  return matching.sort()
}

function isSelected({ request }: Situation, deleted: boolean): boolean {
  return request.flag('deletedOnly') ? deleted : !deleted || request.flag('deleted')
}

export function listSubjects(situation: Situation): Decision {
  const { request, state } = situation
  return respond(request.page(matchingSubjects(situation).filter(each => isSelected(situation, !state.latest(each)))))
}

export function listVersions(situation: Situation, name: string): Decision {
  const { request, state, permissions } = situation
  const subject = subjectIn(situation, name)
  permissions.require('DESCRIBE', subject)
  const isSigned = request.flag('deletedAsNegative')
  const versions = state.versionsOf(subject).filter(each => isSelected(situation, each.deleted && !isSigned))
  if (versions.length === 0) throw noSubject(subject)
  return respond(request.page(versions).map(each => (isSigned && each.deleted ? -each.version : each.version)))
}

/** What the earlier turns of a request have printed. */
const listed = new WeakMap<Request, Map<Version, object>>()

export function listSchemas(situation: Situation): Decision {
  const { request, state } = situation
  const isLatestOnly = request.flag('latestOnly')
  const all = matchingSubjects(situation).flatMap(subject => {
    const versions = state.versionsOf(subject).filter(each => isSelected(situation, each.deleted))
    return isLatestOnly ? versions.slice(-1) : versions
  })
  const page = request.page(all, LISTED_SCHEMAS_MAX)
  if (page.reduce((sum, each) => sum + each.schema.length, 0) > LISTED_CHARACTERS_MAX) {
    throw tooLarge(`These schemas have more than ${LISTED_CHARACTERS_MAX} characters; ask for fewer with limit`)
  }
  const done = listed.get(request) ?? new Map<Version, object>()
  listed.set(request, done)
  for (const each of page) {
    situation.checkTime()
    if (!done.has(each)) done.set(each, shown(situation, each))
  }
  return respond(page.map(each => done.get(each)))
}

function versionAt(situation: Situation, name: string, versionText: string): Version {
  const { request, state, permissions } = situation
  const subject = subjectIn(situation, name)
  const number = versionIn(versionText)
  const withDeleted = request.flag('deleted')
  const find = (each: string): Version | null => findVersion(state, each, number, withDeleted && number !== LATEST)
  const found = find(subject) ?? inOtherContexts(situation, subject).map(find).find(Boolean)
  if (found && permissions.mayRead(found)) return found
  permissions.require('DESCRIBE', found?.subject ?? subject)
  return requireVersion(state, subject, number, withDeleted)
}

export function getVersion(situation: Situation, name: string, versionText: string): Decision {
  return respond(shown(situation, versionAt(situation, name, versionText)))
}

export function getVersionText(situation: Situation, name: string, versionText: string): Decision {
  return { changes: [], body: textOf(situation, versionAt(situation, name, versionText)) }
}

export function listReferrers(situation: Situation, name: string, versionText: string): Decision {
  const { request, state, permissions } = situation
  const subject = subjectIn(situation, name)
  permissions.require('DESCRIBE', subject)
  const number = versionIn(versionText)
  const version = findVersion(state, subject, number, false) ?? requireVersion(state, subject, number, true)
  const referrers = [...state.referrersOf(version)].filter(each => isSelected(situation, each.deleted))
  return respond(request.page([...new Set(referrers.map(each => each.id))].sort((a, b) => a - b)))
}

export function latestWithMetadata(situation: Situation, name: string): Decision {
  const { request, state, permissions } = situation
  const subject = subjectIn(situation, name)
  permissions.require('DESCRIBE', subject)
  const keys = request.texts('key')
  const values = request.texts('value')
  if (keys.length !== values.length) throw new RegistryError(400, 'each key needs one value')
  const versions = state.versionsOf(subject).filter(each => isSelected(situation, each.deleted))
  if (versions.length === 0) throw noSubject(subject)
  const found = versions.findLast(each =>
    keys.every((key, index) => each.metadata?.properties?.[key] === values[index])
  )
  if (found === undefined) throw noSchema()
  return respond(shown(situation, found))
}

/** The versions with an id, and the one of them that the parameter `subject` selects. */
function holdersOf(situation: Situation, idText: string): { holders: Iterable<Version>; chosen: Version } {
  const { request, state } = situation
  const id = /^\d{1,10}$/.test(idText) ? Number(idText) : -1
  const subject = subjectIn(situation, request.text('subject') ?? '')
  for (const each of split(subject).name === '' ? [] : [subject, ...inOtherContexts(situation, subject)]) {
    const chosen = state.versionsOf(each).findLast(version => version.id === id)
    if (chosen !== undefined) return permitted(situation, state.withId(contextOf(each), id), chosen, idText)
  }
  return permitted(situation, state.withId(contextOf(subject), id), null, idText)
}

function permitted(situation: Situation, holders: Iterable<Version>, chosen: Version | null, idText: string) {
  const { permissions } = situation
  const [first] = holders
  if (first === undefined) throw noSchema(idText)
  if (chosen !== null && permissions.has('DESCRIBE', chosen.subject)) return { holders, chosen }
  for (const each of holders) if (permissions.mayRead(each)) return { holders, chosen: each }
  // The message names no subject, because the caller may not know of it.
  throw permissions.refusal('DESCRIBE', first.subject, { resource: `a topic that uses schema ${idText}` })
}

function schemaOf(situation: Situation, version: Version): Decision {
  const { request, state } = situation
  const maxId = request.flag('fetchMaxId') ? state.highestId(contextOf(version.subject)) : undefined
  return respond({ ...shown(situation, version), id: undefined, maxId })
}

/** The subject that a reader names may have the same id in another context, in a record that is not read yet. */
function byId(situation: Situation, id: string, answer: (version: Version) => Decision): Decision {
  const { request } = situation
  const { chosen } = holdersOf(situation, id)
  const named = subjectIn(situation, request.text('subject') ?? '')
  const isSure = isContextScope(named) || chosen.subject === named || contextOf(named) !== DEFAULT_CONTEXT
  return { ...answer(chosen), needsNewest: !isSure || request.flag('fetchMaxId') }
}

export function getById(situation: Situation, id: string): Decision {
  return byId(situation, id, version => schemaOf(situation, version))
}

export function getTextById(situation: Situation, id: string): Decision {
  return byId(situation, id, version => ({ changes: [], body: textOf(situation, version) }))
}

function usersOf(situation: Situation, id: string): readonly Version[] {
  const users = [...holdersOf(situation, id).holders].filter(
    each => isSelected(situation, each.deleted) && situation.permissions.has('DESCRIBE', each.subject)
  )
  return users.sort((a, b) => (a.subject === b.subject ? a.version - b.version : a.subject < b.subject ? -1 : 1))
}

export function subjectsById(situation: Situation, id: string): Decision {
  return respond(situation.request.page([...new Set(usersOf(situation, id).map(each => each.subject))]))
}

export function versionsById(situation: Situation, id: string): Decision {
  return respond(situation.request.page(usersOf(situation, id)).map(({ subject, version }) => ({ subject, version })))
}

function holdersOfGuid(situation: Situation, guid: string): ReturnType<typeof permitted> {
  return permitted(situation, situation.state.withGuid(guid.toLowerCase()), null, guid)
}

export const getByGuid = (situation: Situation, guid: string): Decision =>
  schemaOf(situation, holdersOfGuid(situation, guid).chosen)

export function idsByGuid(situation: Situation, guid: string): Decision {
  const ids = [...holdersOfGuid(situation, guid).holders].map(each => ({
    context: contextOf(each.subject),
    id: each.id
  }))
  const distinct = new Map(ids.map(each => [`${each.context} ${each.id}`, each]))
  return respond([...distinct.keys()].sort().map(key => distinct.get(key)))
}

export function listContexts({ request, state }: Situation): Decision {
  const prefix = request.text('contextPrefix') ?? ''
  return respond(request.page([...state.contexts].filter(each => each.startsWith(prefix)).sort()))
}
