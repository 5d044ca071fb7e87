// Which Avro schema can read which, and the words for the reasons.
import { test } from 'tap'
import type { Incompatibility } from '../../../../protocol/schema-formats/base/format.ts'
import { arrayOf, enumOf, field, mapOf, parsed, record, refusalOf, times } from './schemas.ts'

function reasons(reader: unknown, writer: unknown, newIs: 'reader' | 'writer' = 'reader'): readonly Incompatibility[] {
  return parsed(reader).incompatibilities(parsed(writer), { newIs, isLenient: false })
}

const kinds = (reader: unknown, writer: unknown): string[] => reasons(reader, writer).map(each => each.kind)
const lines = (found: readonly Incompatibility[]): string[] =>
  found.map(each => `${each.path} ${each.change}: ${each.cure}`)

test('numbers widen, strings and bytes read each other, and logical types do not count', async t => {
  const all = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
  const readable = all.flatMap(writer =>
    all.filter(reader => reader !== writer && kinds(reader, writer).length === 0).map(reader => `${writer}>${reader}`)
  )
  t.equal(
    readable.join(' '),
    'int>long int>float int>double long>float long>double float>double bytes>string string>bytes'
  )
  t.strictSame(kinds(arrayOf(mapOf('long')), arrayOf(mapOf({ type: 'int', logicalType: 'date' }))), [])
  t.strictSame(kinds(arrayOf('int'), mapOf('int')), ['TYPE_MISMATCH'])
})

test('named types need the same short name or an alias, and a fixed the same size', async t => {
  t.strictSame(kinds(record('new.R'), record('old.R')), [])
  t.strictSame(kinds({ ...record('a.New'), aliases: ['Old'] }, record('a.Old')), [])
  t.strictSame(kinds({ ...record('a.New'), aliases: ['Old'] }, record('b.Old')), ['NAME_MISMATCH'])
  t.strictSame(kinds(record('New'), { ...record('Old'), aliases: ['New'] }), ['NAME_MISMATCH'])
  t.strictSame(kinds({ type: 'fixed', name: 'F', size: 1 }, { type: 'fixed', name: 'F', size: 2 }), [
    'FIXED_SIZE_MISMATCH'
  ])
})

test('a field is found by its name or one alias, or needs a default', async t => {
  const writer = record('R', field('a', 'int'), field('b', 'int'))
  t.strictSame(
    kinds(record('R', field('c', 'long', { aliases: ['a'] }), field('d', 'int', { default: 0 })), writer),
    []
  )
  t.strictSame(kinds(record('R', field('c', ['null', 'int'])), writer), ['READER_FIELD_MISSING_DEFAULT_VALUE'])
  t.strictSame(kinds(record('R', field('a', 'int', { aliases: ['b'] })), writer), ['SEVERAL_FIELDS_MATCH'])
})

test('an enum needs all symbols or a default, and a union a branch for all that was written', async t => {
  t.strictSame(kinds(enumOf('E', 'CBA'), enumOf('E', 'AB')), [])
  t.strictSame(kinds(enumOf('E', 'A'), enumOf('E', 'AB')), ['MISSING_ENUM_SYMBOLS'])
  t.strictSame(kinds(enumOf('E', 'A', { default: 'A' }), enumOf('E', 'AB')), [])
  t.strictSame(kinds(['null', 'long'], 'int'), [])
  t.strictSame(kinds('double', ['int', 'float']), [])
  t.strictSame(kinds('int', ['null', 'int']), ['TYPE_MISMATCH'])
  t.strictSame(kinds(['null', 'int'], ['int', 'string']), ['MISSING_UNION_BRANCH'])
  t.strictSame(kinds([record('a.R', field('x', 'int')), record('b.R')], record('a.R')), [])
  t.strictSame(kinds(['null', { ...record('New'), aliases: ['Old'] }], record('Old')), [])
})

test('recursive schemas are compared to their end', async t => {
  const list = (type: string): object => record('Node', field('next', ['null', 'Node']), field('value', type))
  t.strictSame(kinds(list('long'), list('int')), [])
  t.strictSame(
    reasons(list('int'), list('long')).map(each => each.path),
    ['Node.value']
  )
})

test('a reason names the field, the change and the cure, for either direction', async t => {
  const older = record(
    'shop.Order',
    field('customer', ['null', record('Customer', field('phone', 'string'))]),
    field('counts', arrayOf('int')),
    field('state', enumOf('State', 'AB')),
    field('note', ['null', 'string']),
    field('hash', { type: 'fixed', name: 'Md5', size: 16 })
  )
  const newer = record(
    'shop.Order',
    field('customer', ['null', record('Customer', field('email', 'string'))]),
    field('counts', arrayOf('string')),
    field('state', enumOf('State', 'AC')),
    field('note', ['string', 'int']),
    field('hash', { type: 'fixed', name: 'Sha', size: 20 })
  )
  t.strictSame(lines(reasons(newer, older)), [
    'Order.customer.email was added without a default: give it a "default", or if it was renamed, list its old name in "aliases"',
    'Order.counts[] changed its type from int to string: keep int, alone or in a union, or add a field with another name and a default',
    'Order.state lost the symbols B: keep them, or give the enum a "default"',
    'Order.note is now [string, int], which cannot hold the null that it could be before: keep null as a branch of a union',
    'Order.hash changed the name of its fixed from shop.Md5 to shop.Sha: keep the name, or add "aliases": ["shop.Md5"]',
    'Order.hash changed its size from 16 to 20 bytes: keep the size 16, or add a field with another name and a default'
  ])
  t.strictSame(lines(reasons(older, newer, 'writer')), [
    'Order.customer.phone was removed, and has no default in the old schema: keep it, or first register a version that gives it a "default"',
    'Order.counts[] changed its type from int to string: keep int, and add a field with another name and a default',
    'Order.state gained the symbols C, and the old enum has no default: leave them out, or first register a version that gives the enum a "default"',
    'Order.note can now be int, which the old type [null, string] cannot hold: leave int out, and add a field with another name and a default',
    'Order.hash changed the name of its fixed from shop.Md5 to shop.Sha: keep the name Md5',
    'Order.hash changed its size from 16 to 20 bytes: keep the size 16, or add a field with another name and a default'
  ])
})

test('the work of a comparison is limited', async t => {
  const wide = times(3000, at => record(`R${at}`, field('a', 'int')))
  t.strictSame(kinds(wide, wide.toReversed()), [])
  const doubling = (type: string): unknown =>
    times(50, at => at).reduce<unknown>(
      (inner, at) => record(`R${at}`, field('a', inner), field('b', at ? `R${at - 1}` : 'int')),
      type
    )
  t.strictSame(kinds(doubling('int'), doubling('long')), ['TYPE_MISMATCH'])
  t.equal(reasons(record('R', ...times(500, at => field(`f${at}`, 'int'))), record('R')).length, 100)
  const namesakes = (type: string): unknown => times(400, at => record(`n${at}.R`, field('a', type)))
  t.equal(
    refusalOf(() => reasons(namesakes('int'), namesakes('long'))),
    'the schemas cannot be compared within 2000000 steps'
  )
  const links = times(1000, at => record(`R${at}`, field('a', at ? `R${at - 1}` : 'int')))
  const chain = parsed('R999', links)
  t.match(
    refusalOf(() => chain.incompatibilities(chain, { newIs: 'reader', isLenient: false })),
    /more than 600 types deep/
  )
})
