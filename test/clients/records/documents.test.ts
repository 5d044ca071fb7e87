// CSV and JSON as `moldau produce` reads them.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'tap'
import { type InputFlags, openInput } from '../../../clients/commands/records/produce-input.ts'
import { csvDocument } from '../../../clients/operations/records/csv-document.ts'
import { parseJsonLine } from '../../../clients/operations/records/json-line.ts'
import { shows } from '../../harness/shows.ts'

/** Each record as `KEY VALUE`. */
async function read(text: string | Buffer, flags: Partial<InputFlags>, chunkBytes = 65_536): Promise<string[]> {
  const bytes = Buffer.from(text)
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
    bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes)
  )
  const input = await openInput(Readable.from(chunks), flags as InputFlags, new AbortController().signal)
  assert('entries' in input)
  const records: string[] = []
  for await (const entry of input.entries()) {
    const { key, value } = entry.parse()
    records.push(`${key} ${value}`)
  }
  return records
}

const csv = (text: string | Buffer, flags: Partial<InputFlags> = {}) => read(text, { csv: true, ...flags })
const json = (text: string, flags: Partial<InputFlags> = {}) => read(text, { json: true, ...flags })

test('the usual forms of CSV give the same record', async t => {
  for (const text of [
    'id,total\n007,"1,5"',
    '\uFEFFid;total\r\n007;1,5\r\n;\r\n\r\n',
    '\n"id"|"total"\r"007"|"1,5"\r',
    'sep=;\nid;total;\n007;1,5;\n',
    'id, total\n007, "1,5"\n',
    Buffer.from('\uFEFFid\ttotal\n007\t1,5\n', 'utf16le')
  ])
    t.strictSame(await csv(text, { keyField: 'id' }), ['007 {"id":"007","total":"1,5"}'])
})

test('cells keep their text, unless their column is declared as JSON', async t => {
  t.strictSame(await csv('a,__proto__\n"x\r\n""y""", z'), ['null {"a":"x\\r\\n\\"y\\"","__proto__":" z"}'])
  t.strictSame(await csv('a,b;c\nx;y'), ['null {"a,b":"x","c":"y"}'])
  t.strictSame(await csv('Sales\nid,2026\nx,y', { headerRow: 2 }), ['null {"id":"x","2026":"y"}'])
  t.strictSame(await csv('a,b,c\n9007199254740993,TRUE,', { jsonColumns: ['a', 'b', 'c'] }), [
    'null {"a":9007199254740993,"b":true,"c":null}'
  ])
})

test('ambiguous CSV is refused with the cause', async t => {
  await t.rejects(csv('a,b;c\n1,2;3'), /could be "," or ";"/)
  await t.rejects(csv('1,tea\n2,cake'), /seems to be data/)
  await t.rejects(csv('Sales\na;b\n1;2'), /--header-row/)
  await t.rejects(csv('Sales;\na;b\n1;2'), /column 2 has no name/)
  await t.rejects(csv('a,a\n1,2'), /two columns/)
  await t.rejects(csv('a,b\n1,2\na,b'), /repeats the header/)
  await t.rejects(csv('a,b\n1'), /cells is 1/)
  await t.rejects(csv('a,b\n\n1,"2\n3,4'), /^row 3: a quote is not closed/)
  await t.rejects(csv('a,b\n,2', { keyField: 'a' }), /no "a" for the key/)
  await t.rejects(csv('a,b\n1,2', { keyField: 'c' }), /no column "c"/)
  await t.rejects(csv('a;b\n1,5;2', { jsonColumns: ['a'] }), /not JSON/)
  await t.rejects(csv(Buffer.from('a\nKöln', 'latin1')), /not UTF-8/)
})

test('JSON holds records or values, whose numbers keep their digits', async t => {
  const value = '{"id":9007199254740993,"2":1.50}'
  t.strictSame(await json(`\n[\n{"key": 7, "value": ${value}}\n]\n\n`), [`7 ${value}`])
  t.strictSame(await json(`{\n"value": ${value}\n}\n{\n"value": "b"}`), [`null ${value}`, 'null b'])
  t.strictSame(await json(`[${value}, "b"]`), [`null ${value}`, 'null b'])
  t.strictSame(await json(value, { keyField: 'id' }), [`9007199254740993 ${value}`])
  t.strictSame(await json('[{"value":1}]', { values: true }), ['null {"value":1}'])
  t.strictSame(await json('[]'), [])
  await t.rejects(json('[{"id":1,"value":2}]'), /--values/)
  await t.rejects(json('[{"key":"a","vaule":2}]'), /unknown field "vaule"/)
  await t.rejects(json('[null]'), /it is null/)
  await t.rejects(json('[1]\n[2]'), /line 2, column 1: expected the end/)
})

test('the index of pandas is a field, and an empty first column is none', async t => {
  t.strictSame(await csv(',a\n0,x', { keyField: 'index' }), ['0 {"index":"0","a":"x"}'])
  t.strictSame(await csv('\tindex\n2026-12-18\tx'), ['null {"level_0":"2026-12-18","index":"x"}'])
  t.strictSame(await csv(',a\n,x'), ['null {"a":"x"}'])
  await t.rejects(csv(',Sales,\na,b,c\n1,2,3'), /column 1 has no name/)
})

test('between tabs, quotes are data unless all of them follow the rules of CSV', async t => {
  t.strictSame(await csv('a\tb\n"x"\t5" disk'), [String.raw`null {"a":"\"x\"","b":"5\" disk"}`])
  t.strictSame(await csv('a\tb\n1\t{"c": "d"}', { jsonColumns: ['b'] }), ['null {"a":"1","b":{"c":"d"}}'])
  t.strictSame(await csv('a\tb\n"x\ty"\t"5"" disk"'), [String.raw`null {"a":"x\ty","b":"5\" disk"}`])
  await t.rejects(csv('"a"\t"b"\n"x"\t5" disk'), /^row 2: a quote is inside a cell/)
})

test('a truncated file with tabs is refused for its quote', t =>
  t.rejects(csv('a\tb\n"x\ty"\t1\n2\t"cu'), /^row 3: a quote is not closed/))

test('each guess about CSV has a note', async t => {
  const notesOf = async (text: string) => (await csvDocument(() => Readable.from([text]), {})).notes
  shows(t, await notesOf(',Sales report\nid,n\n1,2'), [/^column 1 has no name.*"index".*--header-row$/])
  shows(t, await notesOf('a\tb\n"x"\t5" disk'), [/^all quotes .* row 2: a quote is inside a cell/])
  for (const text of [',a\n,x', 'a\tb\n"x"\ty']) t.strictSame(await notesOf(text), [])
})

test('records and errors do not depend on where the chunks of the input end', async t => {
  const outcome = (...args: Parameters<typeof read>) => read(...args).catch(error => error.message)
  const cases: [string, Partial<InputFlags>, string[] | string][] = [
    [
      ' \n[12345.5e+10, false, "é\\"", {"a": [null]}]  ',
      { json: true },
      ['null 12345.5e+10', 'null false', 'null é"', 'null {"a":[null]}']
    ],
    ['123456 7\n"x"', { values: true }, ['null 123456', 'null 7', 'null x']],
    [
      '[1,\n22222222, 33333333, {"a" 1}, 444444]',
      { json: true },
      `no valid JSON: line 2, column 26: expected ':', but found "1"`
    ],
    ['[1, "abcdefgh', { json: true }, 'no valid JSON: line 1, column 5: a string does not end'],
    ['\r\nsep=;\r\nä;b\r\n1;"x\r\ny"', { csv: true }, ['null {"ä":"1","b":"x\\r\\ny"}']],
    ['\r\n\r\na,b\r\n1,"2', { csv: true }, 'row 4: a quote is not closed; write 5" disk as "5"" disk"']
  ]
  for (const [text, flags, expected] of cases) {
    const sizes = Array.from(text, (_, at) => at + 1)
    t.strictSame(
      await Promise.all(sizes.map(size => outcome(text, flags, size))),
      sizes.map(() => expected),
      text
    )
  }
})

test('a check gets every value that may have a schema', async t => {
  const checked = (line: object) => parseJsonLine(Buffer.from(JSON.stringify(line)), [], true).value?.toString()
  const headers = { __value_schema_id: { base64: 'AAAAAAE=' } }
  const lines = [{ value: { base64: 'AAAAAAE=' } }, { value: { a: 1 }, headers }, { value: { a: 1 } }]
  t.strictSame(lines.map(checked), ['\0\0\0\0\u0001', '{"a":1}', undefined])
})

test('a message of kafkajs is a record', async t => {
  const parse = (message: object) => parseJsonLine(Buffer.from(JSON.stringify(message)))
  const value = Buffer.from([255])
  const record = parse({ value, timestamp: '17', headers: { a: ['x', value], b: 2 } })
  t.strictSame([record.value, record.timestamp], [value, 17])
  t.strictSame(record.headers, [
    { key: 'a', value: Buffer.from('x') },
    { key: 'a', value },
    { key: 'b', value: Buffer.from('2') }
  ])
  t.throws(() => parse({ value, headers: { key: 'a', value: 'b' } }), /one header or two/)
})
