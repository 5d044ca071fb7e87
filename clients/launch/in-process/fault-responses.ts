// Builds the response with which an injected error reaches a client, for any API.
import type { Handler } from '../../../broker/handlers/base/handler.ts'
import { errorMessage } from '../../../protocol/errors.ts'
import type { Fields } from '../../../protocol/schema.ts'

export type Body = Record<string, unknown>
type Listed = readonly Body[]

/** The responses of these APIs have an error code for each topic or partition, and further fields that clients read. */
const REFUSALS: Readonly<Record<string, (request: Body, errorCode: number) => Body>> = {
  Produce: (request, errorCode) => ({
    responses: each(request.topicData, topic => ({
      ...namesOf(topic),
      partitionResponses: each(topic.partitionData, ({ index }) => ({ index, errorCode, baseOffset: -1 }))
    }))
  }),
  Fetch: (request, errorCode) => ({
    responses: each(request.topics, topic => ({
      ...namesOf(topic),
      partitions: each(topic.partitions, ({ partition }) => ({
        partitionIndex: partition,
        errorCode,
        highWatermark: -1,
        abortedTransactions: null,
        records: Buffer.alloc(0)
      }))
    }))
  }),
  Metadata: (request, errorCode) => ({
    topics: each(request.topics, topic => ({ ...namesOf(topic), errorCode }))
  }),
  AddPartitionsToTxn: (request, errorCode) => ({
    errorCode,
    resultsByTopicV3AndBelow: each(request.v3AndBelowTopics, ({ name, partitions }) => ({
      name,
      resultsByPartition: each(partitions, partitionIndex => ({ partitionIndex, partitionErrorCode: errorCode }))
    }))
  }),
  ListOffsets: byPartition,
  OffsetCommit: byPartition
}

function byPartition(request: Body, errorCode: number): Body {
  return {
    topics: each(request.topics, topic => ({
      ...namesOf(topic),
      partitions: each(topic.partitions, ({ partitionIndex }) => ({ partitionIndex, errorCode }))
    }))
  }
}

function each(list: unknown, map: (item: Body) => Body): Listed {
  return ((list ?? []) as Listed).map(map)
}

function namesOf({ name, topic, topicId }: Body): Body {
  return { name: name ?? topic, topic: topic ?? name, topicId }
}

export function refusalOf(
  { api, refuse }: Handler,
  request: Parameters<Handler['handle']>[0],
  errorCode: number,
  context: Parameters<Handler['handle']>[1]
): object | null {
  const outcome = { errorCode, errorMessage: errorMessage(errorCode) }
  // A producer with acks=0 gets no response.
  if ((request as Body).acks === 0) return null
  const build = REFUSALS[api.name]
  if (build !== undefined) return build(request as Body, errorCode)
  if (refuse !== null) return refuse(request, outcome, context)
  const own = api.response.fields.errorCode?.shape
  const isEnough = own?.from === 0 && own.upto === Number.POSITIVE_INFINITY
  return isEnough ? outcome : mirrored(request as Body, api.request.fields, api.response.fields, outcome)
}

/** A response that has an item with the error for each item of the request, on every level. */
function mirrored(request: Body, asked: Fields, answered: Fields, outcome: Body): Body {
  const firstOf = (fields: Fields, kind: string) => Object.keys(fields).find(name => fields[name]!.shape.kind === kind)
  const result: Body = { ...outcome }
  const names = Object.keys(answered).filter(name => !/^(error|throttle)/.test(name))
  for (const name of names) {
    const { kind, element } = answered[name]!.shape
    // The first field names the item, though the request may call it differently.
    const source = name in asked ? name : name === names[0] || kind === 'array' ? firstOf(asked, kind) : undefined
    if (source === undefined || asked[source]!.shape.kind !== kind) continue
    const inner = element?.shape.fields
    const askedItem = asked[source]!.shape.element
    if (kind !== 'array') result[name] = request[source]
    else if (inner && askedItem && (name in asked || name === firstOf(answered, kind))) {
      const { fields } = askedItem.shape
      result[name] = each(request[source], item => {
        return fields ? mirrored(item, fields, inner, outcome) : mirrored({ item }, { item: askedItem }, inner, outcome)
      })
    }
  }
  return result
}
