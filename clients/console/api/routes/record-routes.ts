// /api/topics/:topic/records: find records, follow new ones, export them, read one, write or copy one.

import { Type } from 'typebox'
import { MoldauError } from '../../../../protocol/failure.ts'
import { FORMS, sidesWithoutForm } from '../../../operations/records/forms.ts'
import { type OutgoingRecord, RecordWriter } from '../../../operations/requests/writer.ts'
import { CopyChanges, Exact, ExportPart, RecordDraft, RecordPage, RecordView } from '../../contract/contract.ts'
import type { ClusterAccess } from '../cluster/cluster.ts'
import { copyOf } from '../records/copy.ts'
import { exportPart } from '../records/export.ts'
import { liveRecords } from '../records/live.ts'
import { recordView, SHOWN_BYTES } from '../records/record-view.ts'
import { findRecords, oneRecord } from '../records/records.ts'
import { withSchemas } from '../schemas/encoding.ts'
import { Download } from './download.ts'
import { Done, type Route, route } from './route.ts'

const Named = Type.Object({ topic: Type.String() })
const Placed = Type.Object({
  topic: Type.String(),
  partition: Type.Integer({ minimum: 0 }),
  offset: Type.Integer({ minimum: 0 })
})
const Filters = Type.Array(Type.String(), {
  description: 'As --filter, such as key=customer-1, any=*paid* or value.total>=100 and header:source in (web, app)'
})
const Form = Type.Optional(
  Type.Enum(FORMS, {
    description: 'The form in which the bytes are shown and filtered; without one, they are decoded with their schema'
  })
)
const forms = { keyAs: Form, valueAs: Form }
const Partitions = Type.Array(Type.Integer({ minimum: 0 }))
const Limit = Type.Integer({ minimum: 1, maximum: 500 })
const Cursor = Type.String({ description: 'The cursor of the previous response' })
const selection = {
  partition: Type.Optional(Partitions),
  filter: Type.Optional(Filters),
  ...forms,
  key: Type.Optional(
    Type.String({ description: 'Only this key: its bytes in base64, or PARTITION@OFFSET of a record that has it' })
  ),
  columns: Type.Optional(
    Type.String({ maxLength: 4096, description: 'Fields as in filters, such as value.total, header:source' })
  )
}
const span = {
  from: Type.Optional(Type.String({ description: 'A place: an offset, -10, a time, 2h, start or end' })),
  to: Type.Optional(Type.String({ description: 'End before this place' })),
  exact: Exact
}

export const recordRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/topics/:topic/records',
    summary: 'Find records. A long search returns early, with a cursor to continue it',
    needs: 'Read on topic {topic}',
    params: Named,
    query: Type.Object({
      ...span,
      order: Type.Optional(Type.Union([Type.Literal('newest'), Type.Literal('oldest')])),
      ...selection,
      limit: Type.Optional(Limit),
      cursor: Type.Optional(Cursor)
    }),
    response: RecordPage,
    handle: async ({ params, query }, cluster) =>
      await findRecords(await cluster.remote(), cluster.schemas.decoder, params.topic, withLists(query))
  }),
  route({
    method: 'GET',
    url: '/api/topics/:topic/records/export',
    summary: 'The whole records that a search finds, as JSON lines or CSV, in parts of about 1 MiB',
    needs: 'Read on topic {topic}',
    params: Named,
    query: Type.Object({
      ...span,
      ...selection,
      format: Type.Optional(Type.Enum(['jsonl', 'csv'])),
      allowMissing: Type.Optional(Type.Boolean({ description: 'List what cannot be exported, instead of failing' })),
      range: Type.Optional(
        Type.Array(Type.String(), {
          description:
            'In place of from, to and partition: 0@10-20 is offsets 10 to 19 of partition 0. If the first ends in ~SINCE~BEFORE, only those timestamps count'
        })
      )
    }),
    response: ExportPart,
    handle: async ({ params, query }, cluster) =>
      await exportPart(await cluster.remote(), cluster.schemas.decoder, params.topic, withLists(query))
  }),
  route({
    method: 'GET',
    url: '/api/topics/:topic/records/live',
    summary: 'New records since the cursor. Waits up to a second for them',
    needs: 'Read on topic {topic}',
    params: Named,
    query: Type.Object({
      ...selection,
      cursor: Type.Optional(Cursor)
    }),
    response: RecordPage,
    handle: async ({ params: { topic }, query }, cluster) =>
      await liveRecords(await cluster.remote(), cluster.schemas.decoder, topic, withLists(query))
  }),
  route({
    method: 'POST',
    url: '/api/topics/:topic/records',
    summary: 'Write a record. With a subject, its key or value is encoded from JSON',
    needs: 'Write on topic {topic}',
    params: Named,
    body: RecordDraft,
    response: Done,
    handle: async ({ params, body }, cluster) => {
      const { partition = null, key = null, value, headers = [], isBase64 = false } = body
      const bytesOf = (text: string | null): Buffer | null => {
        if (text === null) return null
        const bytes = Buffer.from(text, isBase64 ? 'base64' : 'utf8')
        if (!isBase64 || bytes.toString('base64') === text) return bytes
        throw new MoldauError('ERR_USAGE', 'the key or the value is not valid base64')
      }
      const record = {
        topic: params.topic,
        partition,
        key: bytesOf(key),
        value: bytesOf(value),
        headers: headers.map(each => ({ key: each.key, value: each.value === null ? null : Buffer.from(each.value) }))
      }
      await cluster.writes.once({ params, body }, () => write(cluster, record, body))
      return { done: true }
    }
  }),
  route({
    method: 'POST',
    url: '/api/topics/:topic/partitions/:partition/records/:offset/copy',
    summary: 'Append a record to its topic again, with the same bytes or with changes',
    needs: 'Read on topic {topic} and Write on it',
    params: Placed,
    body: CopyChanges,
    response: Done,
    handle: async ({ params, body }, cluster) => {
      await cluster.writes.once({ params, body }, async () => {
        const original = await oneRecord(await cluster.remote(), params.topic, params.partition, params.offset)
        await write(cluster, copyOf(original, params, body), body)
      })
      return { done: true }
    }
  }),
  route({
    method: 'GET',
    url: '/api/topics/:topic/partitions/:partition/records/:offset',
    summary: 'One record with up to 1 MiB of its value',
    needs: 'Read on topic {topic}',
    params: Placed,
    query: Type.Object(forms),
    response: RecordView,
    handle: async ({ params: { topic, partition, offset }, query }, cluster) => {
      const record = await oneRecord(await cluster.remote(), topic, partition, offset)
      const decode = await cluster.schemas.decoder.prepare(topic, [record], sidesWithoutForm(query))
      return recordView(partition, record, SHOWN_BYTES, query, decode(record))
    }
  }),
  route({
    method: 'GET',
    url: '/api/topics/:topic/partitions/:partition/records/:offset/value',
    summary: 'The whole value of a record as a file',
    needs: 'Read on topic {topic}',
    params: Placed,
    response: null,
    handle: async ({ params: { topic, partition, offset } }, cluster) => {
      const record = await oneRecord(await cluster.remote(), topic, partition, offset)
      return new Download(`${topic}-${partition}-${offset}`, record.value ?? Buffer.alloc(0))
    }
  })
]

/** A parameter that may be repeated has a singular name in the query. */
function withLists<T extends { partition?: number[]; filter?: string[] }>({ partition, filter, ...others }: T) {
  return { ...others, ...(partition && { partitions: partition }), ...(filter && { filters: filter }) }
}

async function write(cluster: ClusterAccess, record: OutgoingRecord, body: RecordDraft | CopyChanges): Promise<void> {
  const encoded = await withSchemas(cluster.schemas.client, record, body)
  const writer = await RecordWriter.open(await cluster.remote(), { released: cluster.writes.idleProducerIds })
  await writer.write(encoded)
  await writer.finish()
}
