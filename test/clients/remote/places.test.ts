// Tests how log positions and broker addresses in command-line arguments are parsed. Also tests which partition is
// chosen for a key.
import { test } from 'tap'
import { parseAge } from '../../../broker/config/units.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { parsePlace } from '../../../clients/operations/requests/places.ts'
import { murmur2, partitionOfKey } from '../../../protocol/records/partitioner.ts'

const NOW = Date.parse('2026-12-18T12:00Z')

test('offsets, times and counts in command-line arguments are parsed as log positions', t => {
  t.strictSame(parsePlace('start'), { kind: 'start' })
  t.strictSame(parsePlace('END'), { kind: 'end' })
  t.strictSame(parsePlace('4'), { kind: 'offset', offset: 4 })
  t.strictSame(parsePlace('-10'), { kind: 'last', count: 10 })
  t.strictSame(parsePlace('2h', NOW), { kind: 'time', timestamp: NOW - 7_200_000 })
  t.strictSame(parsePlace('1h30m', NOW), { kind: 'time', timestamp: NOW - 5_400_000 })
  t.strictSame(parsePlace('2026-12-18T09:00Z'), { kind: 'time', timestamp: Date.parse('2026-12-18T09:00Z') })
  t.strictSame(parsePlace('2026-12-18 09:00:00.123+01'), {
    kind: 'time',
    timestamp: Date.parse('2026-12-18T08:00:00.123Z')
  })
  t.strictSame(parsePlace('2026-12-18 09:00+02:00'), { kind: 'time', timestamp: Date.parse('2026-12-18T07:00Z') })
  t.strictSame(parsePlace('2026-12-18 09:00 UTC'), parsePlace('2026-12-18T09:00Z'))
  t.strictSame(parsePlace('2026-12-18T09:00:00.123987Z'), parsePlace('2026-12-18T09:00:00.123Z'))
  t.strictSame(parsePlace('2026-12-18'), { kind: 'time', timestamp: new Date(2026, 11, 18).getTime() }, 'local time')
  t.equal(parseAge('2x'), null)
  t.end()
})

test('the error for a log position that cannot be parsed shows a valid example', t => {
  const message = /is not a valid offset or time; write an offset \(4\), .* a time \(2026-12-18T09:00\)/
  for (const text of [
    '18.12.2026',
    '3/4/2026',
    '2026-02-31',
    '2026-13-01',
    '2026-12-18T25:00',
    'yesterday',
    '9:30',
    ''
  ]) {
    t.throws(() => parsePlace(text, NOW), { code: 'ERR_USAGE', message }, text)
  }
  t.end()
})

test('broker addresses in arguments are parsed, and invalid ones are refused', t => {
  t.strictSame(parseAddresses('a, b:1,[::1]:2,PLAINTEXT://c:3', 'x'), [
    { host: 'a', port: 9092 },
    { host: 'b', port: 1 },
    { host: '::1', port: 2 },
    { host: 'c', port: 3 }
  ])
  for (const text of ['', 'a:b', 'a:0', 'a:70000', 'http://a:80', 'a b', '9092']) {
    t.throws(() => parseAddresses(text, '-b'), { code: 'ERR_USAGE', message: /^-b/ }, text)
  }
  t.end()
})

test("records with a key go to the same partitions as with Kafka's Java producer", t => {
  const expected: readonly [string, number, number][] = [
    ['', 275646681, 2],
    ['a', -1563381124, 5],
    ['abcd', -1323649548, 5],
    ['order-1', 1221710326, 4],
    ['123456789', -1822237082, 1],
    ['žluť', 990281038, 5]
  ]
  for (const [key, hash, partition] of expected) {
    t.equal(murmur2(Buffer.from(key)), hash, key)
    t.equal(partitionOfKey(Buffer.from(key), 7), partition, key)
  }
  t.end()
})
