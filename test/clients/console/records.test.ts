// Copies, the history of a key, columns and exports in /api.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import { Value } from 'typebox/value'
import { ExportPart, RecordPage, type RecordView } from '../../../clients/console/contract/contract.ts'
import { parseJsonLine } from '../../../clients/operations/records/json-line.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { shows } from '../../harness/shows.ts'
import { type ConsoleProcess, startConsole } from './console-process.ts'
import { content, hex, ODD_RECORDS, printed, storedIn, topicWith } from './odd-records.ts'
import { send } from './secured-console.ts'

type Query = Record<string, string | readonly string[]>

async function read({ address }: ConsoleProcess, path: string, query: Query): Promise<unknown> {
  const pairs = Object.entries(query).flatMap(([name, all]) =>
    [all].flat().map((each): [string, string] => [name, each])
  )
  return await (await fetch(`${address}/api/topics/${path}?${new URLSearchParams(pairs)}`)).json()
}

async function found(broker: ConsoleProcess, topic: string, query: Query): Promise<RecordView[]> {
  const page = await read(broker, `${topic}/records`, query)
  assert(Value.Check(RecordPage, page), JSON.stringify(page))
  return [
    ...page.records,
    ...(page.cursor === null ? [] : await found(broker, topic, { ...query, cursor: page.cursor }))
  ]
}

async function exported(broker: ConsoleProcess, topic: string, query: Query = {}): Promise<ExportPart[]> {
  const part = await read(broker, `${topic}/records/export`, query)
  assert(Value.Check(ExportPart, part), JSON.stringify(part))
  return [part, ...(part.rest.length === 0 ? [] : await exported(broker, topic, { ...query, range: part.rest }))]
}

const textOf = (parts: readonly ExportPart[]): string => parts.map(each => each.text).join('')
const linesOf = (parts: readonly ExportPart[]): string[] => textOf(parts).split('\n').slice(0, -1)

async function copies(t: Test, { address, remote }: ConsoleProcess): Promise<void> {
  const originals = [...ODD_RECORDS, content('large', Buffer.alloc(1_200_000, 'x'))]
  await topicWith(remote, 'copies', originals)
  const copy = (topic: string, offset: number, body: object) =>
    send(address, {}, `POST /api/topics/${topic}/partitions/1/records/${offset}/copy`, body)
  for (const offset of originals.keys()) await copy('copies', offset, {})
  t.strictSame(await storedIn(remote, 'copies', originals.length), originals.map(printed))

  const id = ['__value_schema_id', hex('01ff')] as const
  await topicWith(remote, 'changed', [content(hex('ff'), 'old', id, ['a', '1']), content('k', 'v', ['\uFFFD', ''])])
  await copy('changed', 0, { value: null, dropHeaders: [1], addHeaders: [{ key: 'b', value: '2' }] })
  t.strictSame(await storedIn(remote, 'changed', 2), [printed(content(hex('ff'), null, ['b', '2']))])
  const key = [...'abcdefgh'].find(each => partitionOfKey(Buffer.from(each), 3) === 2)!
  await copy('changed', 0, { key })
  t.strictSame(await storedIn(remote, 'changed', 0, 2), [printed(content(key, 'old', id, ['a', '1']))])
  shows(t, await copy('changed', 9, {}), { status: 404 })
  shows(t, await copy('changed', 1, {}), { status: 400, text: /cannot be copied exactly/ })
  shows(t, await copy('changed', 0, { dropHeaders: [2] }), { status: 400, text: /no header at position 2/ })
  shows(t, await copy('changed', 0, { valueSchema: { subject: 's' } }), { status: 400, text: /needs a new value/ })
}

async function history(t: Test, broker: ConsoleProcess): Promise<void> {
  // As text, the first two keys are equal, and so are the next two.
  const keys = [hex('fe01'), hex('ff01'), '', null, 'a*', 'ab']
  await topicWith(
    broker.remote,
    'keys',
    Array.from({ length: 60 }, (_, index) => content(keys[index % 6] ?? null, 'v'))
  )
  const offsets = async (query: Query) =>
    (await found(broker, 'keys', { limit: '3', ...query })).map(each => each.offset)
  const from = (first: number): number[] => Array.from({ length: 10 }, (_, index) => first + 6 * index)
  t.strictSame(await offsets({ key: hex('ff01').toString('base64') }), from(1).reverse())
  t.strictSame(await offsets({ key: '1@2', from: 'start' }), from(2))
  t.strictSame(await offsets({ key: btoa('a*'), filter: 'offset<12' }), [10, 4])
  shows(t, await read(broker, 'keys/records/live', { key: btoa('ab'), columns: 'key' }), {
    records: [{ offset: 59, cells: ['ab'] }]
  })
  t.equal(linesOf(await exported(broker, 'keys', { key: btoa('ab') })).length, 10)
  shows(t, await read(broker, 'keys/records', { key: '1@3' }), { error: /has no key/ })
  shows(t, await read(broker, 'keys/records', { key: 'a b' }), { error: /invalid key/ })
}

async function columns(t: Test, broker: ConsoleProcess): Promise<void> {
  const order = `{"pad":"${'x'.repeat(5000)}","id":-9007199254740993,"a,b":"=\\"1\\"","items":[{"sku":"A"},{"sku":"B"}]}`
  await topicWith(broker.remote, 'fields', [content('', order, ['h', hex('ff')]), content(null, 'no JSON')])
  const query = { from: 'start', columns: 'value.id, value."a,b",value.items.sku, value.items[1], header:h' }
  t.strictSame(
    (await found(broker, 'fields', query)).map(each => each.cells),
    [
      ['-9007199254740993', '="1"', 'A, B', '{"sku":"B"}', 'base64:/w=='],
      [null, null, null, null, null]
    ]
  )
  const parts = await exported(broker, 'fields', { ...query, format: 'csv' })
  t.equal(
    parts[0]?.heading,
    'time,partition,offset,key,value.id,"value.""a,b""",value.items.sku,value.items[1],header:h\r\n'
  )
  t.equal(
    textOf(parts).replace(/^[-\d:.T]+Z,/gm, ''),
    `1,0,"",-9007199254740993,"'=""1""","A, B","{""sku"":""B""}",base64:/w==\r\n1,1,,,,,,\r\n`
  )
  for (const wrong of ['total', 'any', 'key value', 'key,', `${'key,'.repeat(12)}key`]) {
    shows(t, await read(broker, 'fields/records', { columns: wrong }), { code: 'ERR_USAGE', filter: wrong })
  }
}

async function formulas(t: Test, broker: ConsoleProcess): Promise<void> {
  const values = ['a;=1+1', 'a\t+1', 'a\n@b', 'a; "-1', 'a;b=1', '-1.5']
  await topicWith(
    broker.remote,
    'formulas',
    values.map(each => content(null, each))
  )
  const text = textOf(await exported(broker, 'formulas', { format: 'csv', columns: 'value' }))
  t.strictSame(
    text
      .split('\r\n')
      .slice(0, -1)
      .map(each => each.split(',,')[1]),
    [`"a;'=1+1"`, `"a\t'+1"`, `"a\n'@b"`, `"a;' ""-1"`, '"a;b=1"', '-1.5']
  )
}

async function exportsInParts(t: Test, broker: ConsoleProcess): Promise<void> {
  const filling = Array.from({ length: 300 }, (_, index) => ({
    ...content(`${index}`, 'x'.repeat(8000)),
    partition: 2
  }))
  await topicWith(broker.remote, 'all', [...ODD_RECORDS, content('large', Buffer.alloc(500_000)), ...filling])
  shows(t, await read(broker, 'all/records/export', {}), { error: /would lack records above 2 MiB/ })
  const allowMissing = 'true'
  const parts = await exported(broker, 'all', { allowMissing })
  t.ok(parts.length > 2)
  t.strictSame(
    linesOf(parts).map(each => printed(parseJsonLine(Buffer.from(each)))),
    [...ODD_RECORDS, ...filling].map(printed)
  )
  t.strictSame(
    parts.flatMap(each => each.tooLarge),
    [`1@${ODD_RECORDS.length}`]
  )
  const ofRange = linesOf(await exported(broker, 'all', { range: '2@280-9999', filter: 'key=*9' }))
  t.strictSame(
    ofRange.map(each => JSON.parse(each).key),
    ['289', '299']
  )
  shows(t, await read(broker, 'all/records/export', { range: '2' }), { error: /invalid range/ })
  const topics = [{ name: 'all', partitions: [{ partitionIndex: 2, offset: 290 }] }]
  await broker.remote.to(1, deleteRecords, { topics, timeoutMs: 10_000 })
  shows(t, await exported(broker, 'all', { range: '2@280-300', allowMissing }), [
    { records: 10, deleted: ['2@280-290'] }
  ])
}

test('records in /api', async t => {
  const broker = await startConsole(t, ['message.max.bytes=6000000'])
  await t.test('a copy has the bytes and the partition of its original, except for its changes', t => copies(t, broker))
  await t.test('the history of a key has the records with exactly its bytes', t => history(t, broker))
  await t.test('columns have the fields of whole values, also in CSV', t => columns(t, broker))
  await t.test('no separator turns the text of a CSV file into a formula', t => formulas(t, broker))
  await t.test('an export has each record once and whole, or names it', t => exportsInParts(t, broker))
})
