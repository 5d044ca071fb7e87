// Writes the archive for data/schemas.test.ts.
import { type Broker, brokerIn } from '../broker.ts'
import { ALL_SCHEMAS, DECODED, type RegistryFacts } from '../data/registry.ts'
import { VALIDATED } from '../schema-files.ts'
import type { Writer } from './workspace.ts'

const RECORDED_PATHS = [
  ALL_SCHEMAS,
  '/subjects',
  '/contexts',
  '/config',
  '/config/orders-value',
  '/mode/reviews-value',
  '/subjects/shop.Customer/versions/1/referencedby'
]

export async function fillRegistry(broker: Broker, topicFlags = ''): Promise<RegistryFacts> {
  await broker.ok(`topic create orders parcels reviews -p 1 ${VALIDATED} ${topicFlags}`)
  await broker.ok('produce orders --schema order-1.avsc', JSON.stringify(DECODED.orders[0]))
  await broker.ok('produce orders --schema order-2.avsc', JSON.stringify(DECODED.orders[1]))
  await broker.ok('produce parcels --schema parcel.proto --message shop.Parcel', JSON.stringify(DECODED.parcels[0]))
  await broker.ok('produce reviews --schema review.json', JSON.stringify(DECODED.reviews[0]))
  await broker.http('POST /subjects/:.trial:notes-value/versions', { schema: '"string"' })
  await broker.http('POST /subjects/hidden-value/versions', { schema: '"long"' })
  const last = await broker.http<{ id: number }>('POST /subjects/erased-value/versions', { schema: '"double"' })
  await broker.http('DELETE /subjects/hidden-value')
  await broker.http('DELETE /subjects/erased-value')
  await broker.http('DELETE /subjects/erased-value?permanent=true')
  await broker.http('PUT /config', { compatibility: 'FORWARD' })
  await broker.http('PUT /config/orders-value', { compatibility: 'FULL_TRANSITIVE' })
  await broker.http('PUT /mode/reviews-value', { mode: 'READONLY' })
  const answers: Record<string, unknown> = {}
  for (const path of RECORDED_PATHS) answers[path] = await broker.http(path)
  return { answers, lastId: last.id }
}

export const writeSchemas: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  workspace.save('registry.json', await fillRegistry(broker))
  await broker.ok('schema export export.json')
  await broker.stop()
  workspace.pack('schemas.tgz', 'data', 'registry.json', 'export.json')
}
