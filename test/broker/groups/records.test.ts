// Tests that records of __consumer_offsets have the same bytes as those of Kafka, and that unknown records are ignored.
import { test } from 'tap'
import { decodeRecord, encodeRecord, type GroupRecord } from '../../../broker/groups/state/records.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { shows } from '../../harness/shows.ts'

test("records of __consumer_offsets have the same bytes as Apache Kafka's", async t => {
  // Key and value, taken from the log of a real Kafka broker.
  const known: [string, string, GroupRecord][] = [
    [
      '0002000f62696c6c696e672d636c6173736963',
      '00030008636f6e73756d657200000002ffffffff000001a1fd1bcfc100000000',
      {
        kind: 'group',
        group: 'billing-classic',
        value: {
          protocolType: 'consumer',
          generation: 2,
          protocol: null,
          leader: null,
          currentStateTimestamp: 1795247820737,
          members: []
        }
      }
    ],
    [
      '000100066d616e75616c0005617564697400000000',
      '00040000000000000003ffffffff01000001a1fd1be9030100103dfc2fc347f44094b3d35deb7db9844f',
      {
        kind: 'offset',
        group: 'manual',
        topic: 'audit',
        partition: 0,
        value: {
          offset: 3,
          leaderEpoch: -1,
          metadata: '',
          commitTimestamp: 1795247827203,
          expireTimestamp: -1,
          topicId: 'Pfwvw0f0QJSz013rfbmETw'
        }
      }
    ]
  ]
  for (const [key, value, record] of known) {
    const bytes = encodeRecord(record)
    t.equal(bytes.key.toString('hex'), key)
    t.equal(bytes.value?.toString('hex'), value)
    t.strictSame(decodeRecord(Buffer.from(key, 'hex'), Buffer.from(value, 'hex')), record)
    shows(
      t,
      decodeRecord(Buffer.from(key, 'hex'), null),
      { kind: record.kind, value: null },
      'a record without a value deletes the entry'
    )
  }
  const expiring = encodeRecord({
    kind: 'offset',
    group: 'g',
    topic: 't',
    partition: 0,
    value: { offset: 1, leaderEpoch: 4, metadata: 'm', commitTimestamp: 2, expireTimestamp: 3, topicId: ZERO_UUID }
  } as GroupRecord)
  t.equal(expiring.value?.readInt16BE(0), 1, 'version 1 is used if and only if there is an expiry time')
  shows(t, decodeRecord(expiring.key, expiring.value), { value: { offset: 1, leaderEpoch: -1, expireTimestamp: 3 } })
})

test('unknown records in __consumer_offsets are ignored', async t => {
  const unknown: [number[], number[] | null][] = [
    [[], null],
    [
      [0, 99, 0, 1, 97],
      [0, 0]
    ],
    [
      [0, 5, 0, 1, 97, 0, 1],
      [0, 0]
    ],
    [
      [0, 2, 0, 1, 97],
      [0, 9, 1, 2, 3]
    ],
    [
      [0, 2, 0, 1, 97],
      [0, 3, 0]
    ],
    [[0, 2, 0, 1, 97], []]
  ]
  for (const [key, value] of unknown) t.equal(decodeRecord(Buffer.from(key), value && Buffer.from(value)), null)
})

test('records of consumer, share and streams groups are decoded and encoded back to the same bytes', async t => {
  for (const value of [Buffer.from([0, 0, 255, 128]), null]) {
    const key = Buffer.from([0, 17, 0, 2, 0xc3, 0xa9])
    const record = decodeRecord(key, value)
    shows(t, record, { kind: 'assigned', group: 'é' })
    t.strictSame(record && encodeRecord(record), { key, value })
  }
})
