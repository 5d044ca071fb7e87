// Parses a request about mirrors. What it lets through is stored in the metadata, and read by every node.

import type { MirrorRequest } from '../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS, type MirrorSettings } from '../../../protocol/calls/mirror-description.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { matcherOfList } from './patterns.ts'

const NAME = /^[a-zA-Z0-9][\w.-]{0,99}$/
const ACTIONS: readonly unknown[] = [
  'status',
  'refresh',
  'create',
  'update',
  'accept-losses',
  'verify',
  'promote',
  'promote-topics',
  'delete'
]
const REQUEST_BYTES_MAX = 1024 * 1024
/** A value of the metadata log has at most 32,767 bytes. */
const SETTINGS_CHARACTERS_MAX = 8000

const isBoolean = (value: unknown): boolean => typeof value === 'boolean'
const isWithin = (value: unknown, min: number, max: number): boolean =>
  Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max
const isPatterns = (value: unknown): boolean => typeof value === 'string' && Boolean(matcherOfList(value))
const isAddress = (each: { host?: unknown; port?: unknown } | null): boolean =>
  typeof each?.host === 'string' && each.host !== '' && isWithin(each.port, 1, 65_535)
const isText = (value: unknown): boolean => typeof value === 'string'
const isListOf = (value: unknown, isValid: (each: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(isValid)
const isOffset = (value: unknown): boolean => isWithin(value, 0, Number.MAX_SAFE_INTEGER)
const isTopicWithEnds = (each: unknown): boolean =>
  Array.isArray(each) && isText(each[0]) && (each[1] === null || isListOf(each[1], isOffset))

const RULES: Readonly<Record<keyof MirrorSettings, readonly [isValid: (value: unknown) => boolean, expected: string]>> =
  {
    from: [value => Array.isArray(value) && value.length > 0 && value.every(isAddress), 'a list of addresses'],
    topics: [isPatterns, 'a list of patterns'],
    excludedTopics: [isPatterns, 'a list of patterns'],
    groups: [isPatterns, 'a list of patterns'],
    copiesAcls: [isBoolean, 'true or false'],
    copiesSchemas: [isBoolean, 'true or false'],
    omitsSchemas: [isBoolean, 'true or false'],
    rate: [value => value === -1 || isWithin(value, 1, Number.MAX_SAFE_INTEGER), 'bytes per second, or -1'],
    replicationFactor: [value => value === -1 || isWithin(value, 1, 32_767), 'a number of replicas, or -1'],
    isPaused: [isBoolean, 'true or false'],
    skippingTopics: [isPatterns, 'a list of patterns'],
    isReverse: [isBoolean, 'true or false']
  }

/** Throws ERR_USAGE. Its message never repeats the request, which may contain passwords. */
export function parseMirrorRequest(json: Buffer): MirrorRequest {
  if (json.length > REQUEST_BYTES_MAX) refuse('the request is too large')
  const request = objectIn(json)
  const { action, name, settings, properties } = request
  if (!ACTIONS.includes(action))
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', 'this broker does not know the request; upgrade it')
  if (!(typeof name === 'string' ? NAME.test(name) : name === null && action === 'status'))
    refuse("a mirror's name has up to 100 letters, digits, '.', '_' and '-', and begins with a letter or a digit")
  const { topics = [], movedTopics = [], ends = action === 'promote-topics' ? null : [] } = request
  if (!isListOf(topics, isText) || !isListOf(movedTopics, isText)) refuse('expected a list of topics')
  if (!isListOf(request.partitions ?? [], isText)) refuse('expected a list of partitions')
  if (!isListOf(ends, isTopicWithEnds)) refuse('expected a list of topics with their ends')
  if (action === 'verify' && !(isText(request.jobId) && NAME.test(request.jobId as string)))
    refuse('a verification needs an id')
  if (action !== 'create' && action !== 'update')
    return { ...request, deletesTopics: request.deletesTopics === true } as unknown as MirrorRequest
  const all =
    action === 'create'
      ? { from: undefined, topics: undefined, ...DEFAULT_MIRROR_SETTINGS, ...(settings as object) }
      : { ...(settings as object) }
  for (const [key, value] of Object.entries(all)) {
    if (!Object.hasOwn(RULES, key)) refuse(`this broker does not know the setting ${key} of a mirror; upgrade it`)
    const [isValid, expected] = RULES[key as keyof MirrorSettings]
    if (!isValid(value)) refuse(`${key}: expected ${expected}`)
  }
  if (JSON.stringify(all).length > SETTINGS_CHARACTERS_MAX) refuse('the lists are too long; use patterns')
  const given = properties == null ? (action === 'create' ? {} : null) : { ...(properties as object) }
  if (Object.values(given ?? {}).some(each => typeof each !== 'string')) refuse("the source's settings must be texts")
  return { ...request, settings: all, properties: given } as MirrorRequest
}

function objectIn(json: Buffer): Record<string, unknown> {
  try {
    return { ...JSON.parse(json.toString()) }
  } catch {
    return refuse('the request is not JSON')
  }
}

function refuse(message: string): never {
  throw new MoldauError('ERR_USAGE', message)
}
