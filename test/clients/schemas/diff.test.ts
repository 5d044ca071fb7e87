// The readable text of a schema, and the lines in which two versions differ.
import * as fc from 'fast-check'
import { test } from 'tap'
import type { SchemaBody } from '../../../clients/operations/schemas/client.ts'
import { diffOf } from '../../../clients/operations/schemas/diff.ts'
import { readableText } from '../../../clients/operations/schemas/readable.ts'

const avro = (schema: string): SchemaBody => ({ schemaType: 'AVRO', schema, references: [] })

test('a readable text is the same JSON', async t => {
  const isSame = (json: string): boolean => JSON.stringify(JSON.parse(readableText(avro(json)))) === json
  await t.resolves(fc.assert(fc.property(fc.json(), isSame)))
})

test('a diff has a line for each changed field and reference, with all digits', async t => {
  const record = (value: string): SchemaBody =>
    avro(`{"fields":[{"name":"id","type":"long","default":${value}},{"name":"b","type":["null","int"]}]}`)
  const references = [{ name: 'shop.Item', subject: 'items', version: 2 }]
  const lines = diffOf(record('9007199254740992'), { ...record('9007199254740993'), references })
  t.strictSame(
    lines.filter(each => each.kind !== 'same'),
    [
      { kind: 'removed', text: '    {"name": "id", "type": "long", "default": 9007199254740992},' },
      { kind: 'added', text: '    {"name": "id", "type": "long", "default": 9007199254740993},' },
      { kind: 'added', text: '// reference shop.Item: items version 2' }
    ]
  )
})

test('a diff with too many changes still has all lines of both versions', async t => {
  const [older, newer] = ['a', 'b'].map(name => Array.from({ length: 1100 }, (_, at) => name + at).join('\n'))
  const lines = diffOf({ ...avro(older!), schemaType: 'PROTOBUF' }, { ...avro(newer!), schemaType: 'PROTOBUF' })
  const without = (kind: string): string => lines.flatMap(each => (each.kind === kind ? [] : each.text)).join('\n')
  t.strictSame([without('added'), without('removed')], [older, newer])
})
