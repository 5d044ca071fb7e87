// The rules for moldau's own calls (../calls/dispatch.ts). The compiler refuses a call or an action of mirrors without
// an entry.

import type { MirrorRequest } from '../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS, type MirrorSettings } from '../../../protocol/cluster/mirror.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { restoreOf } from '../../../replication/metadata/store-state.ts'
import { parseEntryName } from '../../../storage/catalog/quarantine.ts'
import { shortened } from '../../audit/bounds.ts'
import { withoutUrlSecrets } from '../../audit/secrets.ts'
import { parseMirrorRequest } from '../../features/mirror/request-checks.ts'
import type { Services } from '../base/services.ts'
import type { Part } from '../calls/call.ts'
import type { CallField } from '../calls/dispatch.ts'
import { type Attempt, rule } from './rule.ts'

type Request = RequestOf<typeof describeCluster>
type ReadCall = (request: Request, response: Part, services: Services) => Attempt | null

/** Null for a call that changes nothing. */
const OF_CALL: Readonly<Record<CallField, ReadCall | null>> = {
  storeRequest: ofStore,
  mirrorRequest: ofMirror,
  undeleteRequest: ofSoftDeletedTopic,
  rebuildRequest: ofRebuild,
  quarantineRequest: ofQuarantine,
  retryRequest: ofRetry,
  // The registry logs its changes itself, because they also arrive over HTTP.
  schemaRequest: null,
  includeStatus: null,
  includeDetails: null,
  includeTrafficHistory: null,
  lagHistoryOf: null,
  includeMeasures: null,
  includePrograms: null,
  rollbackTo: null,
  includePlacement: null
}

/** All other actions are logged, so that a new one cannot be forgotten. */
const STORE_READS = ['status', 'verify', 'preview', 'preview-one-topic', 'cut']
const RESTORE_ACTIONS = new Map([
  ['topics', 'restore-topics'],
  ['finish', 'finish-restore'],
  ['one-topic', 'restore-topic']
])

const CHANGES_MIRROR: Readonly<Record<MirrorRequest['action'], boolean>> = {
  status: false,
  refresh: false,
  create: true,
  update: true,
  'accept-losses': true,
  verify: false,
  promote: true,
  'promote-topics': true,
  delete: true
}

const REFUSALS = ['ERR_USAGE', 'ERR_CONFIG', 'ERR_UNKNOWN_NAME', 'ERR_UNSUPPORTED_VERSION', 'ERR_REQUEST_FAILED']
/** The other failures of a mirror's calls are refusals, or come from the source before anything has changed. */
const INTERRUPTIONS = ['ERR_TIMEOUT', 'ERR_CLOSED']

/** Returns null if the call was refused, or if another call of the request was carried out instead. */
function codeOfCall(
  { errorCode }: Part,
  result: { readonly failure?: string | null | undefined } | undefined,
  isRefusal: (failure: string) => boolean
): number | null {
  if (result === undefined) return errorCode === ErrorCode.UNKNOWN_SERVER_ERROR ? errorCode : null
  if (!result.failure) return ErrorCode.NONE
  if (isRefusal(result.failure)) return null
  return result.failure === 'ERR_TIMEOUT' ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.UNKNOWN_SERVER_ERROR
}

/** The command repeats its request until the work is done. Running work is logged too, because the command may end first. */
function ofStore({ storeRequest: [asked] }: Request, response: Part, { audit, metadata }: Services): Attempt | null {
  if (asked === undefined || asked.stops || STORE_READS.includes(asked.action)) return null
  const result = response.storeResponse?.[0]
  // A restore can be refused after some of its steps.
  const isRestoring = Boolean(restoreOf(metadata.image))
  const errorCode = codeOfCall(response, result, failure => !isRestoring && REFUSALS.includes(failure))
  if (errorCode === null) return null
  const { jobId, from, takesOver, acceptsLosses, keepsExpired } = asked
  const action = RESTORE_ACTIONS.get(asked.action) ?? shortened(asked.action)
  const isRunning = errorCode === ErrorCode.NONE && !result?.report?.length
  if (isRunning && !audit.repeats.mayLog(`store ${action} ${shortened(jobId)}`)) return null
  const { topic, as, atMs, takesAllRecords } = fieldsIn(asked.details)
  const options = { atMs: typeof atMs === 'number' ? atMs : undefined, acceptsLosses, keepsExpired }
  if (asked.action === 'one-topic')
    return {
      resource: 'topic',
      name: textOf(as),
      action,
      details: { from: textOf(topic), ...options },
      errorCode,
      isRunning
    }
  const isRestore = RESTORE_ACTIONS.has(asked.action)
  const details = isRestore ? { takesOver, ...options, takesAllRecords: takesAllRecords === true } : { acceptsLosses }
  return { resource: 'store', name: withoutUrlSecrets(from), action, details, errorCode, isRunning }
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : '')

/** None if the text is not JSON. */
function fieldsIn(json = ''): Record<string, unknown> {
  try {
    return { ...JSON.parse(json) }
  } catch {
    return {}
  }
}

function ofSoftDeletedTopic({ undeleteRequest: [asked] }: Request, response: Part): Attempt | null {
  if (asked === undefined || !['undelete', 'purge', 'replace'].includes(asked.action)) return null
  const result = response.undeleteResponse?.[0]
  const errorCode = codeOfCall(response, result, failure => REFUSALS.includes(failure))
  if (errorCode === null) return null
  const { topicId = asked.topicId, count, notes, obstacle } = fieldsIn(result?.report?.toString())
  if (count === 0 || obstacle) return null
  const { action, name, newName, acceptsLoss, allowsNewReaders } = asked
  if (action === 'replace') return { resource: 'topic', name, action, details: { topicId }, errorCode }
  const details = action === 'purge' ? { topicId, count } : { topicId, newName, acceptsLoss, allowsNewReaders, notes }
  return { resource: 'topic', name, action, details, errorCode }
}

function ofRetry({ retryRequest: [asked] }: Request, response: Part): Attempt | null {
  if (asked === undefined || !response.retryResponse?.[0]?.isChanged) return null
  const { group, topic, partition, offset } = asked
  const details = { topic, partition, offset }
  return { resource: 'group', name: group, action: 'retry-job', details, errorCode: ErrorCode.NONE }
}

function ofRebuild({ rebuildRequest: [asked] }: Request, response: Part, { nodeId }: Services): Attempt | null {
  const result = response.rebuildResponse?.[0]
  const errorCode = result?.refusal ? ErrorCode.INVALID_REQUEST : (response.errorCode ?? ErrorCode.NONE)
  if (asked === undefined || asked.isQuery || (errorCode === ErrorCode.NONE && result === undefined)) return null
  const details = { partition: asked.partition, broker: nodeId }
  return { resource: 'topic', name: asked.topic, action: 'rebuild-replica', details, errorCode }
}

function ofQuarantine({ quarantineRequest: [asked] }: Request, response: Part, { nodeId }: Services): Attempt | null {
  const result = response.quarantineResponse?.[0]
  const errorCode = result?.failures?.length ? ErrorCode.INVALID_REQUEST : (response.errorCode ?? ErrorCode.NONE)
  if (asked?.action !== 'remove' || (errorCode === ErrorCode.NONE && result === undefined)) return null
  const name = parseEntryName(asked.name)?.topic ?? ''
  return {
    resource: 'topic',
    name,
    action: 'remove-quarantined',
    details: { entry: asked.name, broker: nodeId },
    errorCode
  }
}

function ofMirror({ mirrorRequest }: Request, response: Part): Attempt | null {
  const errorCode = codeOfCall(response, response.mirrorResponse?.[0], failure => !INTERRUPTIONS.includes(failure))
  if (mirrorRequest === null || errorCode === null) return null
  const asked = parsedOrNull(mirrorRequest)
  if (asked === null || !CHANGES_MIRROR[asked.action] || (asked.action === 'create' && asked.validateOnly)) return null
  return { resource: 'mirror', name: asked.name ?? '', action: asked.action, details: detailsOf(asked), errorCode }
}

function parsedOrNull(json: Buffer): MirrorRequest | null {
  try {
    return parseMirrorRequest(json)
  } catch (error) {
    if (isFailure(error)) return null
    throw error
  }
}

function detailsOf(asked: MirrorRequest): object | undefined {
  if (asked.action === 'promote-topics') return { topics: asked.ends.map(([name]) => name) }
  if (asked.action === 'delete') return { deletesTopics: asked.deletesTopics }
  if (asked.action !== 'create' && asked.action !== 'update') return undefined
  const { settings, properties } = asked
  const names = [
    'topics',
    'skippingTopics',
    'isReverse',
    ...Object.keys(DEFAULT_MIRROR_SETTINGS)
  ] as (keyof MirrorSettings)[]
  const from = settings.from?.map(({ host, port }) => `${host}:${port}`)
  return {
    setsProperties: properties !== null,
    set: { ...Object.fromEntries(names.map(name => [name, settings[name]])), from }
  }
}

export const FOR_CALLS = [
  rule(
    describeCluster,
    (request, _context, services) => response =>
      Object.values(OF_CALL).flatMap(read => read?.(request, response, services) ?? [])
  )
]
