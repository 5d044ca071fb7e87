// The table of moldau's own calls (call.ts), by their field in the request of DescribeCluster. The compiler refuses a
// field without an entry. Only this file reads those fields, and it gives each call nothing but its own.

import { ErrorCode } from '../../../protocol/errors.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { type Call, type CallCheck, call, type Part, permissionsOf, type Situation } from './call.ts'
import { mirrorPermissionsFor, mirrorResponseTo } from './mirror.ts'
import { statusOf } from './node-status.ts'
import { quarantinePermissionsFor, quarantineResponseTo, visibleEntries } from './quarantine.ts'
import { rebuildResponseTo } from './rebuild.ts'
import { detailsOf, lagHistoryOf, measuresOf, placementOf, programsOf, trafficHistoryOf } from './reports.ts'
import { rollbackResponseTo, visibleFindings } from './rollback.ts'
import { schemaResponseTo } from './schemas.ts'
import { storePermissionsFor, storeResponseTo } from './store.ts'
import { undeletePermissionsFor, undeleteResponseTo } from './undelete.ts'

type Request = RequestOf<typeof describeCluster>

export type KafkaField = 'includeClusterAuthorizedOperations' | 'endpointType' | 'includeFencedBrokers'
export type CallField = Exclude<keyof Request, KafkaField>

type ArgumentIn<Value> = Value extends readonly (infer Element)[] ? Element : NonNullable<Value>

/** The calls of one request run in this order. Those that wait come first, so that the other reports are current. */
export const CALLS: { readonly [Field in CallField]: Call<ArgumentIn<Request[Field]>> } = {
  storeRequest: call({
    name: 'store',
    kind: 'command',
    permissions: storePermissionsFor,
    handle: async (request, { context, services }) => ({
      storeResponse: [await storeResponseTo(request, context, services)]
    })
  }),
  mirrorRequest: call({
    name: 'mirror',
    kind: 'command',
    permissions: mirrorPermissionsFor,
    handle: async (json, { context, services }) => ({
      mirrorResponse: [await mirrorResponseTo(json, context, services)]
    })
  }),
  undeleteRequest: call({
    name: 'deleted-topics',
    kind: 'command',
    permissions: undeletePermissionsFor,
    handle: async (request, { context, services }) => ({
      undeleteResponse: [await undeleteResponseTo(request, context, services)]
    })
  }),
  rebuildRequest: call({
    name: 'rebuild',
    kind: 'command',
    permissions: ['alter'],
    handle: (request, { services }) => rebuildResponseTo(request, services)
  }),
  quarantineRequest: call({
    name: 'quarantine',
    kind: 'command',
    permissions: quarantinePermissionsFor,
    handle: (request, { services }) => quarantineResponseTo(request, services),
    visible: visibleEntries
  }),
  retryRequest: call({
    name: 'retry-job',
    kind: 'command',
    // A worker with these permissions chooses the delay itself.
    permissions: ({ group, topic }) => [
      { key: 'readGroup', name: group },
      { key: 'readTopic', name: topic }
    ],
    handle: async ({ group, topic, partition, offset }, { services }) => {
      const located = services.partitions.locate(topic, null, partition)
      if (located.partition === null) return { retryResponse: [{ errorCode: located.errorCode }] }
      return { retryResponse: [await services.shares.partitions.retryNow(group, located.partition, offset)] }
    }
  }),
  rollbackTo: call({
    name: 'rollback',
    kind: 'command',
    permissions: ['describe', 'describeConfigs'],
    handle: (release, { services }) => rollbackResponseTo(release, services),
    visible: visibleFindings
  }),
  schemaRequest: call({
    name: 'schemas',
    kind: 'report',
    // The permissions depend on the subjects, which only the registry knows (features/schemas/registry/permissions.ts).
    permissions: 'checked-by-handle',
    handle: async (request, { context, services }) => ({
      schemaResponse: [await schemaResponseTo(request, context, services)]
    })
  }),
  includeStatus: call({
    name: 'status',
    kind: 'report',
    permissions: ['describe'],
    handle: async (_, { services }) => ({ status: [await statusOf(services)] })
  }),
  includeDetails: call({
    name: 'details',
    kind: 'report',
    permissions: ['describe'],
    handle: (_, { services }) => ({ details: [detailsOf(services)] })
  }),
  includeTrafficHistory: call({
    name: 'traffic-history',
    kind: 'report',
    permissions: ['describe'],
    handle: (_, { services }) => ({ trafficHistory: [trafficHistoryOf(services)] })
  }),
  lagHistoryOf: call({
    name: 'lag-history',
    kind: 'report',
    permissions: group => ['describe', { key: 'group', name: group }],
    handle: (group, { services }) => ({ lagHistory: lagHistoryOf(group, services) }),
    visible: ({ lagHistory }, check) => ({ lagHistory: lagHistory?.map(each => withVisibleTopics(each, check)) })
  }),
  includeMeasures: call({
    name: 'measures',
    kind: 'report',
    permissions: ['describe'],
    handle: (_, { services }) => ({ measures: [measuresOf(services)] }),
    visible: ({ measures }, check) => ({ measures: measures?.map(each => withVisibleTopics(each, check)) })
  }),
  includePrograms: call({
    name: 'programs',
    kind: 'report',
    permissions: ['describe'],
    handle: (_, { services }) => programsOf(services),
    visible: ({ ownFeatures }, check) => ({
      ownFeatures: ownFeatures?.map(({ kind, name = '', text }) => {
        const isHidden = (kind === 'topic' || kind === 'group') && !check.has(kind, name)
        return { kind, name: isHidden ? '' : name, text }
      })
    })
  }),
  includePlacement: call({
    name: 'placement',
    kind: 'report',
    permissions: ['describe'],
    handle: (_, { services, nodes }) => placementOf(nodes(), services),
    visible: ({ traffic }, check) => ({ traffic: traffic?.filter(({ topic = '' }) => check.has('topic', topic)) })
  })
}

interface WithTopics {
  readonly topics?: readonly { readonly name?: string | undefined }[] | undefined
}

function withVisibleTopics<Entry extends WithTopics>(entry: Entry, check: CallCheck): Entry {
  return { ...entry, topics: entry.topics?.filter(({ name = '' }) => check.has('topic', name)) }
}

interface Asked {
  readonly field: CallField
  readonly call: Call<unknown>
  readonly argument: unknown
}

/** A field asks for its call unless it is false, null or an empty list. Of a list, only the first element counts. */
function askedIn(request: Request): Asked[] {
  return (Object.keys(CALLS) as CallField[]).flatMap(field => {
    const value = request[field]
    const argument = Array.isArray(value) ? (value[0] ?? null) : value
    return argument === null || argument === false ? [] : { field, call: CALLS[field] as Call<unknown>, argument }
  })
}

/** The error code for the first right that the caller lacks for a command, or NONE. */
export function commandRefusal(request: Request, check: CallCheck): number {
  const commands = askedIn(request).filter(each => each.call.kind === 'command')
  for (const { key, name } of commands.flatMap(each => permissionsOf(each.call, each.argument, check))) {
    const errorCode = check.refusal(key, name)
    if (errorCode !== ErrorCode.NONE) return errorCode
  }
  return ErrorCode.NONE
}

export function withAllowedCalls(request: Request, check: CallCheck): Request {
  const denied = askedIn(request).filter(
    each => !permissionsOf(each.call, each.argument, check).every(({ key, name }) => check.has(key, name))
  )
  const defaults = denied.map(({ field }) => [field, describeCluster.request.fields[field].shape.fallback])
  return { ...request, ...Object.fromEntries(defaults) }
}

export function visiblePartOf(response: Part, check: CallCheck): Part {
  return Object.assign({}, response, ...Object.values(CALLS).map(each => each.visible(response, check)))
}

/** Null if the request has no command. Of several, only the first is carried out. */
export function answerCommand(request: Request, situation: Situation): Promise<Part> | null {
  const command = askedIn(request).find(each => each.call.kind === 'command')
  return command ? answer(command, situation) : null
}

export async function answerReports(request: Request, situation: Situation): Promise<Part> {
  const response: Part = {}
  for (const asked of askedIn(request)) {
    if (asked.call.kind === 'report') Object.assign(response, await answer(asked, situation))
  }
  return response
}

async function answer(asked: Asked, situation: Situation): Promise<Part> {
  const { clock, measures } = situation.services
  const beganMs = clock.monotonicMs()
  try {
    return await asked.call.handle(asked.argument, situation)
  } finally {
    measures.timesOfCall(asked.call.name).add(clock.monotonicMs() - beganMs)
  }
}
