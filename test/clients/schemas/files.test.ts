// Schema files: their types, the files that they import, and their check against older schemas.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { test } from 'tap'
import { checkAgainstFiles, checkAgainstSubject } from '../../../clients/operations/schemas/check.ts'
import { declaredNames, typeOf } from '../../../clients/operations/schemas/declarations.ts'
import {
  type FileOptions,
  inImportOrder,
  readSchemaFile,
  schemaOfText
} from '../../../clients/operations/schemas/files.ts'
import { registerAll } from '../../../clients/operations/schemas/registration.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { ORDER_FILES, record, startRegistry } from './samples.ts'

test('the type comes from the name of the file, or else from the text', async t => {
  const cases = [
    ['{', 'a.AVSC', 'AVRO'],
    [record('A', {}), 'a.json', 'AVRO'],
    ['{"type":"string"}', 'a.json', 'JSON'],
    ['{"type":"string"}', '', 'AVRO'],
    ['["null","int"]', '', 'AVRO'],
    ['{"type":"array","items":{"type":"integer"}}', '', 'JSON'],
    ['{"type":["string","null"]}', '', 'JSON'],
    ['// a comment\nmessage A {}', '/dev/fd/63', 'PROTOBUF']
  ] as const
  t.strictSame(
    cases.map(([text, path]) => typeOf(text, path)),
    cases.map(each => each[2])
  )
  const nested = record('a.b.C', { d: ['null', { type: 'array', items: { type: 'enum', name: 'E', symbols: [] } }] })
  t.strictSame(declaredNames(nested, 'AVRO'), ['a.b.C', 'a.b.E'])
  const survives = (text: string): boolean => declaredNames(text, typeOf(text)) !== undefined
  await t.resolves(fc.assert(fc.property(fc.oneof(fc.json(), fc.string()), survives)))
})

test('imports are found around the file, and get their subjects', async t => {
  const directory = temporaryDirectory({
    ...ORDER_FILES,
    'broken.avsc': '{',
    far: { 'invoice.avsc': record('Invoice', { order: 'shop.Order' }) },
    twice: { 'a.avsc': record('A', { b: 'B' }), 'b1.avsc': record('B', {}), 'b2.avsc': record('B', { x: 'int' }) },
    circle: { 'a.json': '{"$ref":"b.json"}', 'b.json': '{"$ref":"./a.json"}' },
    byId: {
      'a.json': '{"$id":"https://shop.example/c/a","$ref":"/b#/x"}',
      'other.json': '{"$id":"https://shop.example/b"}'
    }
  })
  const subjects = async (path: string, options: FileOptions = {}): Promise<string[]> =>
    inImportOrder(await readSchemaFile(join(directory, path), 's', options)).map(each => each.subject)
  t.strictSame(await subjects('order.avsc'), ['shop.Customer', 's'])
  t.strictSame(await subjects('proto/shop/order.proto'), ['shop/customer.proto', 's'])
  t.strictSame(await subjects('order.json'), ['parts/customer.json', 's'])
  t.strictSame(await subjects('byId/a.json'), ['https://shop.example/b', 's'])
  t.strictSame(await subjects('far/invoice.avsc'), ['s'])
  t.strictSame(await subjects('far/invoice.avsc', { importPaths: [directory] }), ['shop.Customer', 'shop.Order', 's'])
  await t.rejects(subjects('twice/a.avsc'), /b1.avsc and .*b2.avsc define B/)
  await t.rejects(subjects('circle/a.json'), /import each other/)
  await t.rejects(subjects('broken.avsc'), /broken.avsc: line 1, column 2/)
})

test(
  'files are registered once, however they are saved; a check writes nothing and sees changed imports',
  longOnly,
  async t => {
    const { client } = await startRegistry(t)
    const directory = temporaryDirectory(ORDER_FILES)
    const order = () => readSchemaFile(join(directory, 'order.avsc'), 'orders-value')
    const saveCustomer = (text: string | Buffer): void => writeFileSync(join(directory, 'buyer.avsc'), text)
    const register = async () =>
      (await registerAll(client, await order())).map(each => [each.id, each.version, each.isNew].join())
    shows(t, await checkAgainstSubject(client, await order(), {}), [
      { isCompatible: true },
      { isCompatible: true, comparedWith: [] }
    ])
    t.strictSame(await client.subjects(), [])
    t.strictSame(await register(), ['1,1,true', '2,1,true'])
    saveCustomer(Buffer.from(`\uFEFF${ORDER_FILES['buyer.avsc'].replaceAll(',', ',\r\n')}`, 'utf16le'))
    t.strictSame(await register(), ['1,1,false', '2,1,false'])
    saveCustomer(record('shop.Customer', { name: 'string', email: 'string' }))
    const finding = {
      kind: 'READER_FIELD_MISSING_DEFAULT_VALUE',
      path: /email$/,
      against: 'version 1',
      breaks: 'new readers'
    }
    shows(t, await checkAgainstSubject(client, await order(), {}), [
      { subject: 'shop.Customer', isCompatible: false, findings: [finding] },
      { subject: 'orders-value', isCompatible: false, findings: [finding] }
    ])
    await t.rejects(register(), { status: 409, message: /buyer.avsc: / })
    await client.setConfig(null, { compatibility: 'FORWARD' })
    shows(t, await checkAgainstSubject(client, await order(), {}), [{ isCompatible: true }, { isCompatible: true }])
    t.strictSame(await register(), ['3,2,true', '4,2,true'])
    saveCustomer('{')
    shows(
      t,
      await registerAll(client, await order()),
      [{ references: [{ subject: 'shop.Customer', version: 2 }] }],
      'from the registry'
    )
  }
)

test('the level decides which side is checked, and against which files', async t => {
  const fileOf = (title: string, text: string) => schemaOfText(text, { title, path: null, subject: title })
  const older = [await fileOf('v1', '"string"'), await fileOf('v2', '"int"')]
  const found = async (text: string, level: string): Promise<string[]> => {
    const { findings } = await checkAgainstFiles(await fileOf('new', text), older, { level })
    return findings.map(each => `${each.against} ${each.breaks}`)
  }
  t.strictSame(await found('"long"', 'BACKWARD'), [])
  t.strictSame(await found('"long"', 'FULL'), ['v2 old readers'])
  t.strictSame(await found('"long"', 'BACKWARD_TRANSITIVE'), ['v1 new readers'])
  t.strictSame(await found('{"type":"integer"}', 'FORWARD'), ['v2 old readers'])
  t.strictSame(await found('{"type":"integer"}', 'NONE'), [])
})
