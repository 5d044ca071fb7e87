// Checks the schemas that several archives contain. Their file registry.json has the responses of the release's registry.
import type { Test } from 'tap'
import { shows } from '../../harness/shows.ts'
import type { Broker } from '../broker.ts'
import { retry } from '../retries.ts'
import { jsonLines } from '../shell.ts'
import { factsIn } from './archives.ts'
import { send } from './records.ts'

export interface RegistryFacts {
  /** The response for each path. */
  readonly answers: Record<string, unknown>
  /** The highest schema id. Its schema was permanently deleted. */
  readonly lastId: number
}

interface StoredSchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
  readonly schemaType?: string
  readonly references?: readonly object[]
}

export const ALL_SCHEMAS = '/schemas?deleted=true&subjectPrefix=:*:'
export const DECODED = {
  orders: [
    { item: 'tea', quantity: 2, customer: { name: 'Jiří' } },
    { item: 'cake', quantity: 1, customer: { name: 'Ann' }, note: 'warm' }
  ],
  parcels: [{ grams: 750, to: { town: 'Mělník' } }],
  reviews: [{ stars: 4 }]
}
const INVALID_RECORD = 87

/** `ts` and `offset` record when and where a schema was stored, and an import changes both. */
function withoutPositions(response: unknown): unknown {
  return JSON.parse(JSON.stringify(response, (key, value) => (key === 'ts' || key === 'offset' ? undefined : value)))
}

export async function checkRegistryResponses(t: Test, broker: Broker): Promise<void> {
  const { answers } = factsIn<RegistryFacts>(broker.directory, 'registry.json')
  for (const [path, response] of Object.entries(answers)) {
    shows(t, await retry(() => broker.http(path)), withoutPositions(response), path)
  }
}

export async function checkSchemas(t: Test, broker: Broker): Promise<void> {
  await checkRegistryResponses(t, broker)
  for (const [topic, values] of Object.entries(DECODED)) {
    t.strictSame(jsonLines(await broker.ok(`consume ${topic} --exit --decode`)), values)
  }

  const { answers, lastId } = factsIn<RegistryFacts>(broker.directory, 'registry.json')
  const used = (answers[ALL_SCHEMAS] as StoredSchema[]).filter(each =>
    /^(orders|parcels|reviews)-value$/.test(each.subject)
  )
  t.equal(used.length, 4)
  for (const { subject, schema, schemaType, references, id, version } of used) {
    const found = await broker.http(`POST /subjects/${subject}`, { schema, schemaType, references })
    shows(t, found, { id, version }, `a lookup in ${subject} returns the original id`)
  }
  const fresh = await broker.http<StoredSchema>('POST /subjects/fresh-value/versions', { schema: '"float"' })
  t.ok(fresh.id > lastId, 'the id of a deleted schema is not reused')

  await broker.ok('produce orders --schema', JSON.stringify(DECODED.orders[1]))
  const producer = await broker.producer({ idempotent: false })
  await t.rejects(send(producer, 'orders', [0]), { code: INVALID_RECORD })
}
