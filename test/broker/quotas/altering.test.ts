// AlterClientQuotas on one broker: what is stored, and what is refused.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import { worldOf } from '../broker-fixture.ts'
import { entityOf, entryOf, setQuotas } from './fixture.ts'

const ANN = { user: 'ann' }
const RATE = { producer_byte_rate: 5 }
const VALID = entryOf(ANN, RATE)

const INVALID = {
  'an empty entity': [entryOf({}, RATE)],
  'an unknown entity type': [entryOf({ group: 'g' }, RATE)],
  'an empty name': [entryOf({ user: '' }, RATE)],
  'a repeated entity type': [{ ...VALID, entity: [...VALID.entity, ...VALID.entity] }],
  'a repeated quota': [{ ...VALID, ops: [...VALID.ops, ...VALID.ops] }],
  'a repeated entity': [entryOf({ ...ANN, 'client-id': 'a' }, RATE), entryOf({ 'client-id': 'a', ...ANN }, RATE)],
  'an address with a user': [entryOf({ ...ANN, ip: null }, { connection_creation_rate: 1 })],
  'a malformed address': [entryOf({ ip: '192.0.2.256' }, { connection_creation_rate: 1 })],
  'a byte rate for an address': [entryOf({ ip: null }, RATE)],
  'a connection rate for a user': [entryOf(ANN, { connection_creation_rate: 1 })],
  'an unknown quota after a valid one': [entryOf(ANN, { ...RATE, speed: 1 })],
  'a value of 0': [entryOf(ANN, { request_percentage: 0 })],
  'a value that is not a number': [entryOf(ANN, { request_percentage: Number.NaN })],
  'an infinite value': [entryOf(ANN, { request_percentage: Number.POSITIVE_INFINITY })],
  'a fraction of a byte': [entryOf(ANN, { consumer_byte_rate: 1.5 })],
  'a connection rate above 31 bits': [entryOf({ ip: null }, { connection_creation_rate: 2 ** 31 })]
}

test('AlterClientQuotas stores valid entries, and stores no part of an invalid entry', async t => {
  const world = await worldOf(t)
  const admin = await world.client()
  const stored = async () => (await admin.send(describeClientQuotas, 1, {})).entries
  const codesOf = async (entries: (typeof VALID)[], validateOnly = false) =>
    (await admin.send(alterClientQuotas, 0, { entries, validateOnly })).entries.map(each => each.errorCode)
  for (const [what, entries] of Object.entries(INVALID))
    t.strictSame(await codesOf(entries), [ErrorCode.INVALID_REQUEST], what)
  t.strictSame(await codesOf([VALID], true), [0], 'validateOnly')
  const tooMany = Array.from({ length: 10_001 }, (_, index) => entryOf({ user: `user-${index}` }, RATE))
  t.strictSame(new Set(await codesOf(tooMany)), new Set([ErrorCode.POLICY_VIOLATION]))
  t.strictSame(await stored(), [])

  t.strictSame(await codesOf([entryOf({}, RATE), VALID]), [ErrorCode.INVALID_REQUEST, 0])
  t.strictSame(await stored(), [{ entity: entityOf(ANN), values: [{ key: 'producer_byte_rate', value: 5 }] }])
  const { metadata, quotas } = world.broker.services
  const { endOffset } = metadata
  await setQuotas(admin, ANN, { ...RATE, consumer_byte_rate: null })
  t.equal(metadata.endOffset, endOffset, 'a request that changes nothing writes no record')
  await setQuotas(admin, ANN, { producer_byte_rate: null })
  t.strictSame(await stored(), [])
  t.equal(quotas.hasClientQuotas, false)
})

test('answers list the parts of an entity and the quotas in the order of Apache Kafka', async t => {
  const admin = await (await worldOf(t)).client()
  const limits = { producer_byte_rate: 5, consumer_byte_rate: 6, request_percentage: 7 }
  const entries = [entryOf({ ...ANN, 'client-id': 'till' }, limits)]
  const altered = await admin.send(alterClientQuotas, 1, { entries })
  const described = await admin.send(describeClientQuotas, 1, {})
  for (const answer of [altered.entries[0], described.entries?.[0]]) {
    t.strictSame(
      answer?.entity.map(each => each.entityType),
      ['client-id', 'user']
    )
  }
  t.strictSame(
    described.entries?.[0]?.values.map(each => each.key),
    ['consumer_byte_rate', 'request_percentage', 'producer_byte_rate']
  )
})
