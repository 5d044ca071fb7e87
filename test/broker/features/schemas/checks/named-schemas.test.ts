// The fast search for the schemas of a batch finds what `framed` finds in each record.
import * as fc from 'fast-check'
import { test } from 'tap'
import { type Named, namedSchemas } from '../../../../../broker/features/schemas/checks/named-schemas.ts'
import { BATCH_HEADER_BYTES } from '../../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../../protocol/records/builder.ts'
import { framed, ID_HEADERS, type Side, withId } from '../../../../../protocol/schema-formats/base/wire.ts'
import { byForm } from '../../../../form.ts'

const SETTINGS = { seed: 32, numRuns: byForm({ short: 500, long: 3000 }) }
const bytes = fc.option(
  fc
    .tuple(fc.constantFrom(0, 1, 2), fc.constantFrom(0, 1, 200), fc.constantFrom(0, 1, 4, 5, 16, 17, 300, 9000))
    .map(([magic, fill, length]) => Buffer.alloc(length, fill).fill(magic, 0, Math.min(1, length)))
)
const header = fc.record({ key: fc.constantFrom(...Object.values(ID_HEADERS), '__key_schema_ix', ''), value: bytes })
const record = fc.record({ timestamp: fc.nat(), key: bytes, value: bytes, headers: fc.array(header, { maxLength: 3 }) })

const usual = fc
  .tuple(record, fc.constantFrom(7, 7, 8), fc.constantFrom(0, 1, 58, 59, 300, 9000))
  .map(([each, id, length]) => ({ ...each, value: withId(id, Buffer.alloc(length)), headers: [] }))

test('each schema is reported with its first record, and so is each record without one', async t => {
  const property = fc.property(
    fc.array(fc.oneof(record, usual, usual, usual), { minLength: 1, maxLength: 6 }),
    fc.constantFrom<Side[]>(['key'], ['value'], ['value'], ['key', 'value']),
    (records, sides) => {
      const expected: Named[] = []
      for (const [index, each] of records.entries()) {
        for (const side of sides.filter(side => each[side] !== null)) {
          const named = framed(each[side]!, each.headers.findLast(({ key }) => key === ID_HEADERS[side])?.value)
          const schemaId = named?.schemaId ?? null
          const isNew = !expected.some(other => other.side === side && other.schemaId === schemaId)
          if (schemaId === null || isNew) expected.push({ side, schemaId, index })
        }
      }
      const batch = buildBatch({ records })
      const found = namedSchemas(
        batch,
        BATCH_HEADER_BYTES,
        records.length,
        sides.includes('key'),
        sides.includes('value')
      )
      return JSON.stringify(found) === JSON.stringify(expected)
    }
  )
  await t.resolves(fc.assert(property, SETTINGS))
})

test('the search ends on any bytes', async t => {
  const property = fc.property(fc.uint8Array({ maxLength: 200 }), given =>
    Array.isArray(namedSchemas(Buffer.from(given), 0, 1000, true, true))
  )
  await t.resolves(fc.assert(property, SETTINGS))
})
